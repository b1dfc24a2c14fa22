# SPDX-License-Identifier: Apache-2.0
# The tests: `make test`, `make test-long`, and their parts. docs/testing.md describes them.

# ---- tests: one program per folder of tests/unit, "all", and one for each file that is asked for by name ----
$(OUT)/tests/%.o: tests/%.c | $(PROTO_H)
	@mkdir -p $(@D)
	$(progress)
	$(Q)$(CC) $(CPPFLAGS_ALL) -Itests/lib -Isrc $(CFLAGS_ALL) -MMD -MP -c -o $@ $<

# Optimizing the unit tests takes longer than it saves.
UNIT_FLAGS_asan    := -O0
UNIT_FLAGS_release := -O0 -g0 -U_FORTIFY_SOURCE
$(OUT)/tests/unit/%.o $(OUT)/tests/paper/%.o: CFLAGS_ALL += $(UNIT_FLAGS_$(MODE))

TEST_LIB_O := $(patsubst tests/%.c,$(OUT)/tests/%.o,$(wildcard tests/lib/*.c))
# All that the tests of src/actor link
ACTOR_TEST_PARTS := $(OUT)/tests/lib/suite.o $(patsubst %,$(OUT)/lib%.a,config partition command actor base)

# Tests of holdfastctl link its files except main.c, which are in no library.
CLI_TEST_O := $(filter-out %/main.o,$(call folder_objects,cli))
# There are a hundred programs. gold links them three times as fast as ld, and most of a release object is debug information.
STRIP_release := -Wl,--strip-debug
TEST_LINKER   := $(if $(shell command -v ld.gold),-fuse-ld=gold) $(STRIP_$(MODE))
link_test = $(Q)$(CC) $(LDFLAGS_ALL) $(TEST_LINKER) -o $@ $(filter %.o,$^) $(filter %.a,$^) $(PKG_LIBS) \
    $(if $(filter $(CLI_TEST_O),$^),$(CTL_PKG_LIBS)) -lcunit

$(OUT)/tests/unit/actor/%: $(OUT)/tests/unit/actor/%.o $(ACTOR_TEST_PARTS)
	$(link_test)

$(OUT)/tests/stress/%: $(OUT)/tests/stress/%.o $(ACTOR_TEST_PARTS)
	$(link_test)

$(OUT)/tests/unit/cli/%: $(OUT)/tests/unit/cli/%.o $(TEST_LIB_O) $(CLI_TEST_O) $(LIBRARY_FILES)
	$(link_test)

# Tests of the raft actor's parts share raft_harness.c. It replaces src/actor, so it cannot be in tests/lib.
$(patsubst %.c,$(OUT)/%,$(filter-out %/test_raft_actor.c,\
		$(wildcard $(addprefix tests/unit/node/,consensus/test_raft_*.c cluster/test_duty_*.c)))): \
		$(OUT)/tests/unit/node/consensus/raft_harness.o

$(OUT)/tests/%: $(OUT)/tests/%.o $(TEST_LIB_O) $(LIBRARY_FILES)
	$(link_test)

-include tests/sim/sim.mk
-include tests/soak/soak.mk

# The test files of a folder and the folders below it, as tests/unit/raft/test_election
tests_in = $(patsubst %.c,%,$(sort $(wildcard $(addprefix $(1)/,test_*.c */test_*.c */*/test_*.c))))
TEST_FOLDERS := $(filter-out %/actor %/node %/sim,$(patsubst %/,%,$(wildcard tests/unit/*/))) tests/paper tests/stress
# A program for each file, since they link other parts: tests of the inbox bring their own src/actor/inbox.c, tests of the
# node's actors a runner in place of src/actor, and tests of the simulator its parts (sim.mk).
SINGLE_TESTS := $(foreach folder,actor node sim,$(call tests_in,tests/unit/$(folder)))

define test_folder_rule
$(OUT)/$(1)/all: $(addprefix $(OUT)/,$(addsuffix .o,$(call tests_in,$(1)))) $(if $(filter %/cli,$(1)),$(CLI_TEST_O)) \
		$(if $(filter %/stress,$(1)),$(ACTOR_TEST_PARTS),$(TEST_LIB_O) $(LIBRARY_FILES)) $(call folders_of,$(1))
	$$(link_test)
endef
$(foreach folder,$(TEST_FOLDERS),$(eval $(call test_folder_rule,$(folder))))

# Writes docs/schema.sql again, after a change of the schema or of src/store/schema_comments.txt.
.PHONY: schema
schema:
	@.ci/deps unit
	@$(MAKE) -j$(CORES) $(OUT)/tests/unit/store/test_schema_doc
	WRITE_SCHEMA=1 $(OUT)/tests/unit/store/test_schema_doc

# ---- items of tests/run ----
# Unit tests keep their files in memory if it has 2 GiB of room. Their crashes and disk faults are simulated.
# AddressSanitizer reuses freed memory after 32 MiB, which is much faster than after its default of 256.
UNIT_ENV := $(shell df -Pk /dev/shm 2>/dev/null | awk '$$4 + 0 > 2097152 { print "TMPDIR=/dev/shm" }') \
    ASAN_OPTIONS=quarantine_size_mb=32:malloc_context_size=12:$(ASAN_OPTIONS)
folder_of     = $(strip $(foreach folder,$(TEST_FOLDERS),$(if $(filter $(folder)/%,$(1)),$(folder))))
unit_command  = $(if $(call folder_of,$(1)),$(call folder_of,$(1))/all $(notdir $(1)),$(1))
launcher      = $(if $(filter asan tsan,$(1)),tests/sanitized $(BUILD)/$(1))
# $(1): build mode, $(2): test files, $(3): variables for the environment
unit_items    = $(foreach t,$(2),"$(1)/$(t:tests/%=%)=$(UNIT_ENV) $(3) $(call launcher,$(1)) $(BUILD)/$(1)/$(call unit_command,$(t))")
script_items  = $(foreach t,$(1),"$(t:tests/%.py=%)=$(2) /usr/bin/python3 $(t)")
# $(1): build mode of the nodes, $(2): scripts
sanitized_script_items = $(call script_items,$(2),HOLDFAST_BIN=$(BUILD)/$(1) $(call launcher,$(1)))
# For a test that tests/run does not start
ISOLATED := /usr/bin/python3 -S tests/harness/isolation.py
# The files $(2), with those that match the patterns $(1) at the front. No long test should run alone at the end.
first = $(foreach pattern,$(1),$(filter $(pattern),$(2))) $(filter-out $(1),$(2))

UNIT_FOLDERS := $(filter-out tests/stress,$(TEST_FOLDERS))
UNIT_TESTS   := $(call first,tests/unit/node/peer/%,$(SINGLE_TESTS) $(foreach folder,$(UNIT_FOLDERS),$(call tests_in,$(folder))))
# `make test` leaves out the most expensive searches.
UNIT_LONG_ONLY := $(addprefix tests/unit/,store/log/test_log_entries node/log/test_log_flips node/watch/test_watch_actor kv/test_damage \
    store/log/test_log_damage)

# ThreadSanitizer runs the tests that start threads. A test that includes a harness replaces src/actor, and has one thread.
# Those of src/actor need only the lowest libraries, so `make test` does not build all sources once more for them.
node_tests_with = $(basename $(shell grep -rlE --include='test_*.c' '$(1)' tests/unit/node 2>/dev/null))
TSAN_NODE   := $(call first,tests/unit/node/peer/%,$(filter-out $(call node_tests_with,include ".*(harness_runner|_harness)\.h"),\
    $(call node_tests_with,actor_start|pthread_create|include ".*(witness|_fixture)\.h")))
TSAN_ACTOR  := $(call tests_in,tests/unit/actor)
TSAN_STRESS := $(call tests_in,tests/stress)
# All but TSAN_ACTOR
TSAN_ITEMS   = $(call sanitized_script_items,tsan,$(wildcard tests/stress/test_*.py)) $(call unit_items,tsan,$(TSAN_STRESS) $(TSAN_NODE))

# The files of the end-to-end tests with the names $(1). The copies of mutants.sh lack tests/e2e.
e2e_tests    = $(foreach t,$(1),$(or $(wildcard $(patsubst %,tests/%/test_$(t).py,e2e/* diff)),$(if $(wildcard tests/e2e),$(error no test is named $(t)))))
# The end-to-end tests of `make test`: the cheapest ones of each feature, with the longest first. They need no browser
# or released version. Every part of `make test-long` runs all those that are neither here nor in E2E_LONG.
E2E_QUICK   := tests/upgrade/test_data.py $(call e2e_tests,backup lease groups ctl watch users crash member_add \
    no_leader ctl_cluster ctl_maintenance foreign_files documents listen pages inspect etcdctl recover locks ctl_txn tls_names reads \
    metrics_reference openapi harness runner)
# The most expensive ones: long series of faults, large stores, browsers, and version 0.1. The longest stand first, so that the halves
# of `make test-long` take a similar time.
E2E_LONG    := $(call e2e_tests,promises five careless_recovery online_recovery lost_files large snapshot catch_up groups_crash \
    groups_limits groups_long_reads spread_restore_large large_delete tls_peers damage_random backup_faults fleet autoscaling_many) \
    $(patsubst %,tests/%.py,web/test_console_cluster examples/test_golinks_browser \
    upgrade/test_rolling upgrade/test_older_releases upgrade/test_export) $(call e2e_tests,flood memory)
E2E_FIRST   := $(E2E_LONG) tests/diff/test_diff.py tests/web/test_console.py $(call e2e_tests,doctor members groups lease repeats crash)
E2E_SCRIPTS := $(call first,$(E2E_FIRST),$(wildcard $(patsubst %,tests/%/test_*.py,web diff examples upgrade soak e2e/*)))
# Its nodes run under AddressSanitizer.
E2E_ASAN    := tests/e2e/partitions/test_partition_map.py
# These need more than `all`, such as the released versions.
E2E_LATE    := $(filter tests/upgrade/%,$(E2E_SCRIPTS)) $(shell grep -lE '^from harness import .*\bconditions\b' $(E2E_SCRIPTS) /dev/null) $(E2E_ASAN)
# These floods saturate the CPUs, so their latency would depend on the CPU time that other tests leave. pace.py does not measure that.
# The large restore saturates the disk too. Beside other tests, its copies take six times as long.
E2E_ALONE   := tests/e2e/limits/test_flood.py tests/e2e/limits/test_memory.py tests/e2e/partitions/test_spread_restore_large.py
shared_items = $(call script_items,$(filter-out $(E2E_ALONE) $(E2E_ASAN),$(1))) $(call sanitized_script_items,asan,$(filter $(E2E_ASAN),$(1)))
alone_items  = --alone $(call script_items,$(filter $(E2E_ALONE),$(1)))
E2E_ITEMS    = $(call shared_items,$(E2E_SCRIPTS)) $(call alone_items,$(E2E_SCRIPTS))
# End-to-end tests mostly wait for elections, so more of them run at a time than there are cores.
TEST_JOBS    = $$(($(CORES) * 2 + 1))

.PHONY: unit-programs actor-programs thread-programs both-programs fuzz-programs long-programs released-programs if-usable
unit-programs: $(addprefix $(OUT)/,$(addsuffix /all,$(UNIT_FOLDERS)) $(SINGLE_TESTS))
actor-programs: $(addprefix $(OUT)/,$(TSAN_ACTOR))
thread-programs: $(addprefix $(OUT)/,tests/stress/all $(TSAN_NODE)) both-programs
both-programs: $(OUT)/holdfastd $(OUT)/holdfastctl $(OUT)/holdfast-etcd
long-programs: released-programs
	@$(MAKE) MODE=asan if-usable GOALS="unit-programs both-programs"
	@$(MAKE) MODE=tsan if-usable GOALS=thread-programs
released-programs:
	@/usr/bin/python3 tests/harness/released.py

# Builds GOALS, unless the sanitizer of MODE does not work on this machine. Its tests then report a skip.
if-usable:
	@$(if $(call launcher,$(MODE)),tests/sanitized --probe $(OUT) $(CC) $(LDFLAGS_ALL))
	@test -s $(OUT)/unusable || $(MAKE) $(GOALS)

# ---- make test ----
.PHONY: test check quick asan tsan e2e fuzz
test:
	@.ci/deps test
	@$(MAKE) check

# Compiling costs more than running these tests, so the unit tests link the objects of `make all`.
check:
	@$(MAKE) -j$(CORES) QUICK_LINK=1 all simulators unit-programs
	@$(MAKE) -j$(CORES) MODE=tsan if-usable GOALS=actor-programs
	@tests/run --jobs $(TEST_JOBS) $(call script_items,$(E2E_QUICK)) $(SIM_SHORT_ITEMS) $(call unit_items,tsan,$(TSAN_ACTOR)) \
	    $(call unit_items,$(MODE),$(filter-out $(UNIT_LONG_ONLY),$(UNIT_TESTS)))

# The edit loop: unit tests and tests by paper section, under AddressSanitizer unless MODE is given. `make asan` runs their long forms.
CHOSEN_MODE := $(if $(filter command line,$(origin MODE)),$(MODE))
UNIT_MODE   := $(or $(CHOSEN_MODE),asan)
asan: export HOLDFAST_LONG := 1
quick asan:
ifneq ($(strip $(T)),)
	@MAKE='$(MAKE_COMMAND)' $(foreach name,BUILD CHOSEN_MODE UNIT_ENV E2E_QUICK E2E_ASAN,$(name)='$($(name))') tests/quick $$T
else
	@.ci/deps unit
	@$(MAKE) -j$(CORES) MODE=$(UNIT_MODE) if-usable GOALS=unit-programs
	@tests/run --jobs $(TEST_JOBS) $(call unit_items,$(UNIT_MODE),$(UNIT_TESTS))
endif

tsan:
	@.ci/deps test
	@$(MAKE) -j$(CORES) MODE=tsan if-usable GOALS="actor-programs thread-programs"
	@tests/run $(TSAN_ITEMS) $(call unit_items,tsan,$(TSAN_ACTOR))

e2e:
	@.ci/deps e2e browser
	@$(MAKE) -j$(CORES) all released-programs
	@$(MAKE) -j$(CORES) MODE=asan if-usable GOALS=both-programs
	@tests/run --jobs $(TEST_JOBS) $(E2E_ITEMS)

# ---- make test-long ----
# It always runs the unit tests under AddressSanitizer, TSAN_ITEMS, SIM_FIXED_ITEMS and most end-to-end tests.
# The long searches have 16 parts, and PART=3 runs one of them. Each part also runs one half of E2E_LONG, MILLION_KEYS and the
# simulator's other scenarios. PART="1 2" runs both halves.
# CHANGED="FILE..." adds up to 8 mutants and 8 analyses of these files.
PART ?= 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16
in_part = $(shell printf '%s\n' $(sort $(1)) | awk 'index(" $(PART) ", " " ((NR - 1) % 16 + 1) " ")')
in_half = $(shell printf '%s\n' $(1) | awk 'BEGIN { split("$(PART)", parts); for (i in parts) half[parts[i] % 2] } NR % 2 in half')
part_and_changed = $(sort $(call in_part,$(1)) $(wordlist 1,8,$(filter $(1),$(2))))

MILLION_KEYS := $(addprefix tests/unit/kv/test_,lease mvcc txn)
LONG_UNITS    = $(filter-out $(MILLION_KEYS),$(basename $(shell grep -rl --include='test_*.c' '"long_run.h"' tests/unit)))
LONG_MUTANTS  = $(call part_and_changed,$(wildcard tests/sim/mutants/*.patch),\
    $(if $(CHANGED),$(filter %.patch,$(CHANGED)) $(shell grep -lF $(CHANGED:%=-e b/%) tests/sim/mutants/*.patch)))
LONG_SCRIPTS  = $(call in_half,$(E2E_LONG)) $(filter-out $(E2E_QUICK) $(E2E_LONG),$(E2E_SCRIPTS))

# While the end-to-end tests wait, the programs of all other tests are built, and then the archive's simulation runs.
.PHONY: test-long
test-long:
	@.ci/deps long
	@$(MAKE) -j$(CORES) all simulators
	@tests/run --jobs $(TEST_JOBS) --build "$(MAKE_COMMAND) -j$(CORES) long-programs" \
	    $(call shared_items,$(filter-out $(E2E_LATE),$(LONG_SCRIPTS))) \
	    $(call script_items,$(call in_half,tests/e2e/faults/test_log_flips.py tests/e2e/faults/test_crash.py),HOLDFAST_LONG=1) \
	    $(if $(filter 16,$(PART)),$(call script_items,tests/diff/test_diff.py,HOLDFAST_LONG=1)) \
	    --built $(ARCHIVE_LONG_ITEMS) $(call shared_items,$(call first,%/test_doctor.py,$(filter $(E2E_LATE),$(LONG_SCRIPTS)))) \
	    $(TSAN_ITEMS) $(SIM_LONG_ITEMS) $(SIM_FIXED_ITEMS) \
	    $(call unit_items,asan,$(call in_part,$(LONG_UNITS)) $(call in_half,$(MILLION_KEYS)),HOLDFAST_LONG=1) \
	    $(call unit_items,asan,$(call first,$(UNIT_LONG_ONLY),$(UNIT_TESTS))) \
	    $(call alone_items,$(LONG_SCRIPTS))
	@$(MAKE) sim-mutants MUTANTS="$(basename $(notdir $(LONG_MUTANTS)))"
	@$(LINT) --deep $(call part_and_changed,$(SOURCES),$(CHANGED))

# 100 machines are replaced under load. `make test-long` replaces 6.
.PHONY: test-fleet
test-fleet:
	@.ci/deps e2e
	@$(MAKE) -j$(CORES) all
	HOLDFAST_BIN=$(OUT) HOLDFAST_LONG=1 $(ISOLATED) /usr/bin/python3 tests/e2e/members/test_fleet.py

-include tests/external.mk
-include tests/dist/dist.mk

# libFuzzer (which needs clang) sends hostile bytes through the decoders. The number of inputs and the seed are fixed, but two
# runs can still differ. It starts from the inputs in tests/fuzz/corpus: add each input that fails.
# A longer run: make fuzz FUZZ_INPUTS=50000000 FUZZ_SEED=2
FUZZ_SOURCES := $(patsubst tests/%.c,%,$(wildcard tests/fuzz/fuzz_*.c))
FUZZ_INPUTS  ?= 200000
FUZZ_SEED    ?= 1
# The decoders are a third of the sources, so the other libraries are not built.
FUZZED := $(patsubst %,$(OUT)/lib%.a,$(filter-out dropin node files kv store actor usage,$(LIBRARIES)))
$(OUT)/tests/fuzz/%: $(OUT)/tests/fuzz/%.o $(FUZZED)
	$(Q)$(CC) $(LDFLAGS_ALL) -fsanitize=fuzzer -o $@ $(filter %.o,$^) $(FUZZED) $(PKG_LIBS)

$(OUT)/tests/fuzz/fuzz_etcd_file: $(patsubst %,$(OUT)/src/files/foreign/%.o,bolt_reader etcd_log etcd_reader etcd_request etcd_users fields)
$(OUT)/tests/fuzz/fuzz_members: $(OUT)/src/node/cluster/member_change.o
$(OUT)/tests/fuzz/fuzz_sqlite: $(call folder_objects,store/sqlite) $(OUT)/src/store/host_files.o
$(OUT)/tests/fuzz/fuzz_peer_wire: $(OUT)/src/node/consensus/comparison.o
$(OUT)/tests/fuzz/fuzz_import: $(patsubst %,$(OUT)/src/cli/%.o,files/pair_json files/tree_layout restore/pair_list \
    output/listing output/table output/escape)

fuzz-programs: $(addprefix $(OUT)/tests/,$(FUZZ_SOURCES))

fuzz:
	@.ci/deps fuzz
	@$(MAKE) -j$(CORES) CC=clang MODE=fuzz fuzz-programs
	@rm -rf $(BUILD)/fuzz/corpus
	@mkdir -p $(patsubst fuzz/%,$(BUILD)/fuzz/corpus/%,$(FUZZ_SOURCES))
	@tests/run $(foreach t,$(FUZZ_SOURCES),"$(t)=$(BUILD)/fuzz/tests/$(t) -runs=$(FUZZ_INPUTS) -seed=$(FUZZ_SEED) -timeout=60 \
	    -artifact_prefix=$(BUILD)/fuzz/ $(patsubst fuzz/%,$(BUILD)/fuzz/corpus/%,$(t)) $(wildcard $(patsubst fuzz/%,tests/fuzz/corpus/%,$(t)))")

# The same random operations to holdfast and to etcd (tests/diff/diff.py). SEED=n OPS=m runs what was reported,
# FAMILIES=kv,txn only those operations, SHRINK=1 leaves out what a difference does not need, PAUSES=1 stops nodes.
# AUTH=1 adds users and roles, AGAINST=partitions four partitions.
.PHONY: diff diff-docs
OPS ?= 100000
diff:
	@.ci/deps etcd
	@$(MAKE) -j$(CORES) all
	@BUILD=$(abspath $(BUILD)) $(ISOLATED) /usr/bin/python3 tests/diff/diff.py --ops $(OPS) $(if $(AUTH),--auth) $(if $(SEED),--seed $(SEED)) \
	    $(if $(FAMILIES),--families $(FAMILIES)) $(if $(SHRINK),--shrink) $(if $(PAUSES),--pauses) $(if $(AGAINST),--against $(AGAINST))

diff-docs:
	@/usr/bin/python3 tests/diff/diff.py --docs
	@/usr/bin/python3 tests/diff/client_table.py
