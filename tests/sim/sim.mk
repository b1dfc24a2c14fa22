# SPDX-License-Identifier: Apache-2.0
# The simulator: `make sim`, `make sim SEED=7`, `make sim SEEDS=1-1000`, `make sim-mutants`. docs/simulator.md describes it.

SIM_O := $(patsubst tests/%.c,$(OUT)/tests/%.o,$(wildcard tests/sim/*.c))

# Tests of the simulator's own parts.
$(OUT)/tests/unit/sim/test_disk: $(OUT)/tests/unit/sim/test_disk.o $(OUT)/tests/lib/suite.o $(OUT)/tests/sim/disk.o \
		$(OUT)/tests/sim/disk_cache.o $(OUT)/tests/sim/disk_vfs.o $(OUT)/libbase.a
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(PKG_LIBS) -lcunit

# The store on the simulated disk.
$(OUT)/tests/unit/sim/test_purge_crash: $(patsubst %,$(OUT)/tests/sim/%.o,disk disk_cache disk_person disk_vfs)

$(OUT)/tests/unit/sim/test_linearizable: $(OUT)/tests/unit/sim/test_linearizable.o $(OUT)/tests/lib/suite.o \
		$(OUT)/tests/sim/linearizable.o $(OUT)/libbase.a
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(PKG_LIBS) -lcunit

$(OUT)/tests/unit/sim/test_model: $(OUT)/tests/unit/sim/test_model.o $(OUT)/tests/lib/suite.o $(patsubst %,$(OUT)/tests/sim/%.o, \
		model model_two_phase model_store model_txn answer_text map) $(patsubst %,$(OUT)/lib%.a,raft partition command base)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(PKG_LIBS) -lcunit

$(OUT)/tests/unit/sim/test_runner: $(OUT)/tests/unit/sim/test_runner.o $(OUT)/tests/lib/suite.o $(OUT)/tests/sim/runner.o \
		$(OUT)/libbase.a
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(PKG_LIBS) -lcunit

# ---- the simulator ---------------------------------------------------------------------------------
# The sources are compiled again for it: with checks that are too slow for production, and with low limits, so that a
# minute of a small cluster reaches them all.
SIM      := $(OUT)/tests/sim/sim
SIM_CORE := $(filter-out src/base/stopwatch.c,\
	$(wildcard $(addprefix src/,$(addsuffix /*.c,base command config auth pilot partition raft kv kv/* store store/* store/*/*)))) \
	$(wildcard $(addprefix src/files/,*.c backup/*.c restore/*.c)) \
	src/net/peer_handshake.c src/net/peer_wire.c \
	$(addprefix src/node/,node.c message.c node_metrics.c service/timer_actor.c) \
	src/actor/limits.c src/node/client/rpc/client_watch.c $(wildcard src/node/client/call/*.c) \
	$(wildcard $(addprefix src/node/,consensus/*.c cluster/*.c groups/*.c relay/*.c log/*.c apply/*.c multi/*.c request/*.c \
	    damaged_table.c flush/*.c fetch/*.c snapshot/*.c watch/*.c))
SIM_CORE_O := $(patsubst src/%.c,$(OUT)/small/%.o,$(SIM_CORE))
SIM_COMMIT := $(shell git rev-parse --short=12 HEAD 2>/dev/null)$(shell git diff --quiet HEAD -- \
	src include tests/sim 2>/dev/null || echo +changes)

$(OUT)/small/%.o: src/%.c | $(PROTO_H)
	@mkdir -p $(@D)
	$(progress)
	$(Q)$(CC) $(CPPFLAGS_ALL) -DHOLDFAST_CHECK_SLOW -DHOLDFAST_SMALL_BOUNDS $(CFLAGS_ALL) -MMD -MP -c -o $@ $<

# The libraries add the client actor, for ports.c. SQLite is faster as a static library, which not every distribution has.
SIM_SQLITE = $(if $(wildcard $(shell $(CC) -print-file-name=libsqlite3.a)),-l:libsqlite3.a -lm,-lsqlite3)
$(SIM): $(SIM_O) $(OUT)/tests/lib/http2_client.o $(SIM_CORE_O) $(OUT)/libnode.a $(OUT)/libfiles.a $(OUT)/libapi.a $(OUT)/libnet.a
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(patsubst -lsqlite3,$(SIM_SQLITE),$(PKG_LIBS))

# Tables of variables cost a fifth of the compiler's time. For gdb use MODE=debug.
$(SIM_O) $(SIM_CORE_O): CFLAGS_ALL += $(if $(filter release,$(MODE)),$(if $(filter -g%,$(CFLAGS)),,-g1))

$(OUT)/tests/sim/sim.o: CPPFLAGS_ALL += -DSIM_COMMIT='"$(SIM_COMMIT)"'

# A failure must name the commit it belongs to, so sim.c is compiled again when the commit has changed.
.PHONY: sim-commit
$(OUT)/tests/sim/commit: sim-commit
	@mkdir -p $(@D)
	@echo '$(SIM_COMMIT)' | cmp -s - $@ || echo '$(SIM_COMMIT)' >$@
$(OUT)/tests/sim/sim.o: $(OUT)/tests/sim/commit

SEEDS  ?=
SEED   ?=
SCENARIO ?=
LENGTH ?= 60
JOBS   ?= $(CORES)
SIM_KINDS = $(if $(USERS),--users) $(if $(WHOLE),--whole) $(if $(GROUPS),--groups) $(if $(DAMAGE),--damage)

# malloc keeps more freed memory at hand, and gets new memory in large pages.
SIM_MALLOC := glibc.malloc.tcache_count=4000:glibc.malloc.top_pad=8388608:glibc.malloc.mmap_threshold=8388608:glibc.malloc.hugetlb=1
sim sim-partitions sim-mutants sim-archive: export GLIBC_TUNABLES := $(SIM_MALLOC)

.PHONY: sim
sim: $(SIM)
ifneq ($(SCENARIO),)
	$(SIM) --scenario $(SCENARIO) $(if $(SEEDS),--seeds $(SEEDS) --jobs $(JOBS) --keep-going,--seed $(or $(SEED),1) --twice) $(if $(V),-v)
else ifneq ($(SEED),)
	$(SIM) --seed $(SEED) $(SIM_KINDS) --length $(LENGTH) --twice $(if $(V),-v)
else ifneq ($(SEEDS),)
	$(SIM) --seeds $(SEEDS) $(SIM_KINDS) --length $(LENGTH) --jobs $(JOBS) --keep-going
else
	$(SIM) --scenario all --jobs $(JOBS)
	$(SIM) --seeds 1-5 --length $(LENGTH) --jobs $(JOBS) --twice
	$(SIM) --seeds 6-200 --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 1-30 --users --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 1-8 --whole --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 1-6 --groups --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 8-16 --whole --groups --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 1-48 --damage --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --seeds 1-16 --damage --whole --groups --length $(LENGTH) --jobs $(JOBS)
	$(SIM) --fresh 10 --length $(LENGTH) --jobs $(JOBS)
endif

# Items of tests/run. `make test` runs the short ones, which have fixed seeds. Together the lists cover all runs of `make sim`.
sim_item = "sim/$(strip $(1))=GLIBC_TUNABLES=$(SIM_MALLOC) $(SIM) --length $(LENGTH) $(1)"
SIM_SHORT_ITEMS = $(call sim_item,--scenario 1/45) $(call sim_item,--seeds 1-2 --twice) $(call sim_item,--seeds 1-3 --users) \
    $(call sim_item,--seed 8 --whole --groups) $(call sim_item,--seeds 1-2 --damage)
# Every part of `make test-long` runs these: the rest of scenarios 1/9, and seeds that have found bugs.
SIM_FIXED_ITEMS = $(foreach k,10 19 28 37,$(call sim_item,--scenario $(k)/45)) $(call sim_item,--seeds 3-16) \
    $(call sim_item,--seed 1 --whole) $(call sim_item,--seeds 1-2 --groups) \
    $(call sim_item,--seed 9 --whole) $(call sim_item,--seed 18 --whole --groups) $(call sim_item,--seed 700157) \
    $(call sim_item,--seed 48 --whole --groups) $(call sim_item,--seed 910092 --damage) \
    $(call sim_item,--scenario leader_removes_itself_of_two --seed 52617657) \
    $(call sim_item,--scenario stop_during_a_slow_batch --seed 2) \
    $(call sim_item,--scenario abandoned_calls_meet_a_dead_partition --seed 41) \
    $(call sim_item,--scenario transactions_meet_a_dead_partition --seed 17) \
    $(call sim_item,--scenario all_lose_packets --seed 3) $(call sim_item,--scenario all_lose_packets --seed 338) \
    $(call sim_item,--scenario sick_users_leader_link --seed 7001) $(call sim_item,--seed 578926505 --users) \
    $(call sim_item,--seed 1022155741 --groups) $(call sim_item,--scenario pauses_behind_transactions --seed 39) \
    $(call sim_item,--scenario cold_gets --seed 27) $(call sim_item,--scenario cold_list_alone --seed 21) \
    $(call sim_item,--scenario cold_lists_with_partitions --seed 2021947675) \
    $(call sim_item,--scenario pauses_in_moves --seed 503) $(call sim_item,--scenario health_asks_again_after_a_merge --seed 604) \
    $(call sim_item,--scenario follower_applies_slowly_with_partitions --seed 606) \
    $(call sim_item,--scenario install_cut_short --seed 704) $(call sim_item,--scenario disaster_hits_a_split_or_merge --seed 134) \
    $(call sim_item,--scenario disaster_then_crashes_in_the_recovery --seed 56) \
    $(call sim_item,--scenario disaster_leaves_a_lagging_survivor --seed 810017) \
    $(call sim_item,--scenario disaster_hits_group_0 --seed 820099) \
    $(call sim_item,--scenario disaster_hits_a_split_or_merge --seed 830043) \
    $(call sim_item,--scenario disaster_hits_a_split_or_merge --seed 840064) $(call sim_item,--scenario disaster_at_random --seed 840049) \
    $(call sim_item,--scenario disaster_leaves_a_lagging_survivor --seed 840093) \
    $(call sim_item,--scenario disaster_leaves_no_replica --seed 850167) \
    $(call sim_item,--scenario disaster_hits_a_split_or_merge --seed 860329) $(call sim_item,--scenario disaster_at_random --seed 860319) \
    $(call sim_item,--scenario disaster_at_random --seed 870225)
# The seeds of part $(1), if each part has $(2)
part_seeds = --seeds $$(($(1) * $(2) - $(2) + 1))-$$(($(1) * $(2)))
SIM_LONG_ITEMS = $(foreach k,$(call in_half,2 3 4 5 6 7 8 9),$(call sim_item,--scenario $(k)/9)) $(call sim_item,--fresh 8) \
    $(foreach part,$(PART),\
    $(call sim_item,$(call part_seeds,$(part),13)) $(call sim_item,$(call part_seeds,$(part),2) --users) \
    $(call sim_item,--seed $(part) --twice) $(call sim_item,--seed $(part) --whole) $(call sim_item,--seed $(part) --groups) \
    $(call sim_item,--seed $(part) --whole --groups) $(call sim_item,$(call part_seeds,$(part),3) --damage) \
    $(call sim_item,--seed $(part) --damage --whole --groups))

# Splits, merges and moves under all faults.
.PHONY: sim-partitions
sim-partitions: $(SIM)
	$(SIM) --seeds $(or $(SEEDS),1-2000) --whole --groups --length $(LENGTH) --jobs $(JOBS) --keep-going

# Removes each guard in turn and expects a failure; see mutants.sh. `make sim-mutants MUTANTS="vote_before_disk ..."` for some.
MUTANT_SEEDS ?= 1000
.PHONY: sim-mutants
sim-mutants:
	@.ci/deps mutants
	JOBS=$(JOBS) OBJECTS=$(OUT) tests/sim/mutants.sh $(BUILD)/mutants $(MUTANT_SEEDS) $(MUTANTS)

# ---- the simulation of an archive: `make sim-archive`, with SEED=7 or SEEDS=1-1000 ------------------
# Its own files come first and replace the functions of the same names. src/cli/backup is compiled again, for small files.
ARCHIVE_SIM   := $(OUT)/tests/sim/archive/sim
ARCHIVE_SIM_O := $(patsubst tests/%.c,$(OUT)/tests/%.o,$(wildcard tests/sim/archive/*.c)) \
	$(patsubst src/%.c,$(OUT)/small/%.o,$(wildcard src/cli/backup/*.c src/cli/backup/*/*.c))
$(ARCHIVE_SIM): $(ARCHIVE_SIM_O) $(filter-out $(OUT)/src/cli/backup/%,$(CLI_TEST_O)) $(filter-out %/libnode.a,$(LIBRARY_FILES))
	$(Q)$(CC) $(LDFLAGS_ALL) -fno-lto -Wl,--allow-multiple-definition -o $@ $^ $(PKG_LIBS) $(CTL_PKG_LIBS)

.PHONY: simulators
simulators: $(SIM) $(ARCHIVE_SIM)

archive_item = "sim/archive $(strip $(1))=GLIBC_TUNABLES=$(SIM_MALLOC) $(ARCHIVE_SIM) $(1)"
SIM_SHORT_ITEMS += $(call archive_item,--seed 1)
SIM_FIXED_ITEMS += $(call archive_item,--seeds 2-8) $(call archive_item,--seed 99)
ARCHIVE_LONG_ITEMS = $(foreach part,$(PART),$(call archive_item,$(call part_seeds,$(part),25)))

.PHONY: sim-archive
sim-archive: $(ARCHIVE_SIM)
	$(ARCHIVE_SIM) $(if $(SEED),--seed $(SEED),--seeds $(or $(SEEDS),1-100) --jobs $(JOBS) --keep-going) \
	    $(if $(FAULTS),--faults $(FAULTS)) $(if $(V),-v)
