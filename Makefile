# SPDX-License-Identifier: Apache-2.0
# holdfast: `make demo` shows a cluster at work, `make test` builds and runs every test.
# Variables: CC=gcc|clang  MODE=release|debug|asan|tsan|fuzz  PREFIX=/usr  DESTDIR=  BUILD=build  LTO=
# Warnings are errors only with WERROR=-Werror, as in CI: a newer compiler or library must not keep a user from building.

MODE    ?= release
BUILD   ?= build
OUT     := $(BUILD)/$(MODE)
PREFIX  ?= /usr
VERSION := $(shell sed -n '1p' VERSION 2>/dev/null || echo 0.0.0)

PKGS := sqlite3 libconfig libnghttp2 libprotobuf-c jansson libcares libsystemd libxxhash libssl libcrypto libxcrypt libjwt zlib
PKG_CONFIG ?= pkg-config
PKG_CFLAGS := $(shell $(PKG_CONFIG) --cflags $(PKGS) 2>/dev/null)
PKG_LIBS   := $(shell $(PKG_CONFIG) --libs $(PKGS) 2>/dev/null) -lhttp_parser
ifeq ($(shell $(PKG_CONFIG) --atleast-version=2 libjwt 2>/dev/null && echo newer),newer)
$(error holdfast needs libjwt 1.x: with libjwt $(shell $(PKG_CONFIG) --modversion libjwt) it would refuse every JSON Web Token)
endif

WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes \
	-Wmissing-prototypes -Wredundant-decls -Wvla -Wcast-qual -Wformat=2 -Wundef -Wwrite-strings \
	-Wimplicit-fallthrough $(WERROR)

# Builds for tests have checks that are too slow for production.
TESTED := -DHOLDFAST_CHECK_SLOW
MODE_release := -O2 -g -fno-omit-frame-pointer -D_FORTIFY_SOURCE=2 -fstack-protector-strong
MODE_debug   := -O1 -g $(TESTED)
MODE_asan    := -O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all $(TESTED)
MODE_fuzz    := -O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all
MODE_tsan    := -O1 -g -fno-omit-frame-pointer -fsanitize=thread $(TESTED)

CPPFLAGS_ALL := -D_GNU_SOURCE -Iinclude -Isrc -I$(OUT)/gen -DHOLDFAST_VERSION='"$(VERSION)"' $(PKG_CFLAGS) $(CPPFLAGS)
CFLAGS_ALL   := -std=c11 $(WARNINGS) $(MODE_$(MODE)) -pthread $(CFLAGS)
LDFLAGS_ALL  := $(MODE_$(MODE)) -pthread $(LDFLAGS)

# gcc optimizes the released holdfastd across files; LTO= turns that off. The objects also have machine code, for all other programs.
LTO ?= $(if $(filter release,$(MODE)),$(if $(findstring Free Software,$(shell $(CC) --version 2>/dev/null)),-flto=auto))
LTO_COMPILE := $(if $(LTO),$(LTO) -ffat-lto-objects -fno-strict-aliasing)
# A later -flto does not cancel -fno-lto. Objects from a packager's own -flto may lack machine code.
NO_LTO := $(if $(filter -flto%,$(CFLAGS)),,-fno-lto)
LDFLAGS_NODE := $(LDFLAGS_ALL) $(or $(LTO),$(NO_LTO))
LDFLAGS_ALL += $(NO_LTO)

# The folders of src/ that become libraries. A library uses only those to its right; the linker checks that (`layers`).
LIBRARIES := node api net pilot kv store auth raft config partition command actor usage base
LIBRARY_FILES := $(foreach name,$(LIBRARIES),$(OUT)/lib$(name).a)

PROTOS    := $(wildcard src/api/proto/*.proto)
PROTO_C   := $(patsubst src/api/proto/%.proto,$(OUT)/gen/%.pb-c.c,$(PROTOS))
PROTO_O   := $(PROTO_C:.c=.o)
PROTO_H   := $(PROTO_C:.c=.h)

# the files of a folder of src/, in up to two levels of subfolders
folder_objects = $(patsubst src/%.c,$(OUT)/src/%.o,$(wildcard src/$(1)/*.c src/$(1)/*/*.c src/$(1)/*/*/*.c))

# The programs that scripts under tests/ run.
export HOLDFAST_BIN ?= $(abspath $(OUT))

CORES := $(shell nproc)

# V=1 shows the commands
Q := $(if $(V),,@)
say = @printf '  %-4s %s\n' $(1) $(2)

.PHONY: all clean
all: $(OUT)/holdfastd $(OUT)/holdfastctl texts

define library_rule
$(OUT)/lib$(1).a: $(call folder_objects,$(1)) $(if $(filter api,$(1)),$(PROTO_O) $(OUT)/gen/web_files.o)
	@mkdir -p $$(@D)
	@rm -f $$@
	$$(call say,AR,$$@)
	$$(Q)$$(AR) rcs $$@ $$^
endef
$(foreach name,$(LIBRARIES),$(eval $(call library_rule,$(name))))

# Links all of each library with only those to its right. A program alone would not show a call against the order, if an
# earlier library had already drawn in the function.
define layer_rule
$(OUT)/layers/$(firstword $(1)): $(patsubst %,$(OUT)/lib%.a,$(1))
	@mkdir -p $$(@D)
	$$(Q)$$(CC) $$(LDFLAGS_ALL) -s -nostartfiles -Wl,--entry=0 -o $$@ -Wl,--whole-archive $$< -Wl,--no-whole-archive \
	    $$(filter-out $$<,$$^) $$(PKG_LIBS)
$(if $(word 2,$(1)),$$(eval $$(call layer_rule,$(wordlist 2,$(words $(1)),$(1)))))
endef
$(eval $(call layer_rule,$(LIBRARIES)))
.PHONY: layers
layers: $(addprefix $(OUT)/layers/,$(LIBRARIES))

$(OUT)/holdfastd: $(OUT)/src/main.o $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_NODE) -o $@ $< $(LIBRARY_FILES) $(PKG_LIBS)

CTL_LIBS := $(filter-out $(patsubst %,$(OUT)/lib%.a,node pilot kv actor),$(LIBRARY_FILES))
$(OUT)/holdfastctl: $(call folder_objects,cli) $(CTL_LIBS)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $(call folder_objects,cli) $(CTL_LIBS) $(PKG_LIBS)

# Manual pages and completions, from the tables of the command lines and of the configuration.
MAN_PAGES   := holdfastctl.1 holdfastd.8 holdfast.conf.5
COMPLETIONS := $(foreach shell,bash zsh fish,holdfastctl.$(shell) holdfastd.$(shell))
.PHONY: texts
texts: $(addprefix $(OUT)/man/,$(MAN_PAGES)) $(addprefix $(OUT)/completions/,$(COMPLETIONS))

MANUAL_O := $(call folder_objects,manual) $(filter-out %/main.o,$(call folder_objects,cli))
$(OUT)/manual: $(MANUAL_O) $(CTL_LIBS)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $(MANUAL_O) $(CTL_LIBS) $(PKG_LIBS)

$(OUT)/man/%: $(OUT)/manual etc/holdfast.conf
	@mkdir -p $(@D)
	$(call say,MAN,$@)
	$(Q)$(OUT)/manual $* etc/holdfast.conf >$@.part && mv $@.part $@

define completion_rule
$(OUT)/completions/%.$(1): src/usage/shell/complete.$(1)
	@mkdir -p $$(@D)
	$$(Q)sed 's/PROGRAM/$$*/g' $$< >$$@
endef
$(foreach shell,bash zsh fish,$(eval $(call completion_rule,$(shell))))

$(OUT)/gen/%.pb-c.c $(OUT)/gen/%.pb-c.h: src/api/proto/%.proto
	@mkdir -p $(OUT)/gen
	$(call say,GEN,$<)
	$(Q)protoc --proto_path=src/api/proto --c_out=$(OUT)/gen $<

$(OUT)/gen/%.pb-c.o: $(OUT)/gen/%.pb-c.c $(PROTO_H)
	$(call say,CC,$<)
	$(Q)$(CC) -std=c11 $(MODE_$(MODE)) $(CPPFLAGS_ALL) -c -o $@ $<

# The files of the web console become a table in libapi. Their folders change when a file is removed.
WEB_FILES := $(sort $(wildcard $(addprefix src/web/,*.html *.css *.svg *.js */*.js)))
$(OUT)/gen/web_files.o: src/web/embed.sh src/api/web/web_console.h $(WEB_FILES) $(dir $(WEB_FILES))
	@mkdir -p $(@D)
	$(call say,GEN,src/web)
	$(Q)src/web/embed.sh $(WEB_FILES) >$(@:.o=.c)
	$(Q)$(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) -c -o $@ $(@:.o=.c)

$(OUT)/src/%.o: src/%.c | $(PROTO_H)
	@mkdir -p $(@D)
	$(call say,CC,$<)
	$(Q)$(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) $(LTO_COMPILE) -MMD -MP -c -o $@ $<

# ---- tests: one program per folder of tests/unit, "all", and one for each file that is asked for by name ----
$(OUT)/tests/%.o: tests/%.c | $(PROTO_H)
	@mkdir -p $(@D)
	$(call say,CC,$<)
	$(Q)$(CC) $(CPPFLAGS_ALL) -Itests/lib -Isrc $(CFLAGS_ALL) -MMD -MP -c -o $@ $<

TEST_LIB_O := $(patsubst tests/%.c,$(OUT)/tests/%.o,$(wildcard tests/lib/*.c))

# Tests of holdfastctl link its files except main.c, which are in no library.
CLI_TEST_O := $(filter-out %/main.o,$(call folder_objects,cli))
link_test = $(Q)$(CC) $(LDFLAGS_ALL) -o $@ $(filter %.o,$^) $(LIBRARY_FILES) $(PKG_LIBS) -lcunit

$(OUT)/tests/unit/cli/%: $(OUT)/tests/unit/cli/%.o $(TEST_LIB_O) $(CLI_TEST_O) $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(link_test)

# Tests of the raft actor's parts share raft_harness.c. It replaces src/actor, so it cannot be in tests/lib.
$(patsubst %.c,$(OUT)/%,$(filter-out %/test_raft_actor.c,$(wildcard $(addprefix tests/unit/node/,consensus/test_raft_*.c cluster/test_duty_*.c)))): \
		$(OUT)/tests/unit/node/consensus/raft_harness.o

$(OUT)/tests/%: $(OUT)/tests/%.o $(TEST_LIB_O) $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(link_test)

-include tests/sim/sim.mk

# The test files of a folder and the folders below it, as tests/unit/raft/test_election
tests_in = $(patsubst %.c,%,$(sort $(wildcard $(addprefix $(1)/,test_*.c */test_*.c */*/test_*.c))))
TEST_FOLDERS := $(filter-out %/actor %/node %/sim,$(patsubst %/,%,$(wildcard tests/unit/*/))) tests/paper tests/stress
# A program for each file, since they link other parts: tests of the inbox bring their own src/actor/inbox.c, tests of the
# node's actors a runner in place of src/actor, and tests of the simulator its parts (sim.mk).
SINGLE_TESTS := $(foreach folder,actor node sim,$(call tests_in,tests/unit/$(folder)))

define test_folder_rule
$(OUT)/$(1)/all: $(addprefix $(OUT)/,$(addsuffix .o,$(call tests_in,$(1)))) $(TEST_LIB_O) \
		$(if $(filter %/cli,$(1)),$(CLI_TEST_O)) $(LIBRARY_FILES)
	$$(call say,LD,$$@)
	$$(link_test)
endef
$(foreach folder,$(TEST_FOLDERS),$(eval $(call test_folder_rule,$(folder))))

# Items of tests/run in a build mode, $(1): every test file of the folders $(2), and the programs $(3)
folder_items = $(foreach t,$(filter-out $(LEFT_OUT),$(call tests_in,$(2))),"$(1)/$(patsubst tests/%,%,$(t))=$(BUILD)/$(1)/$(2)/all $(notdir $(t))")
test_items = $(foreach folder,$(2),$(call folder_items,$(1),$(folder))) \
    $(foreach t,$(filter-out $(LEFT_OUT),$(3)),"$(1)/$(patsubst tests/%,%,$(t))=$(BUILD)/$(1)/$(t)")

UNIT_FOLDERS := $(filter-out tests/stress,$(TEST_FOLDERS))
ASAN_ITEMS    = $(call test_items,asan,$(UNIT_FOLDERS),$(SINGLE_TESTS))
# ThreadSanitizer runs the tests of code with threads. A test that includes a harness replaces src/actor, and has one thread.
ONE_THREAD   := $(basename $(shell grep -rlE 'include ".*(harness_runner|_harness)\.h"' tests/unit/node 2>/dev/null))
TSAN_FOLDERS := tests/stress
TSAN_SINGLE  := $(filter-out $(ONE_THREAD),$(filter tests/unit/actor/% tests/unit/node/%,$(SINGLE_TESTS)))
TSAN_ITEMS    = $(call test_items,tsan,$(TSAN_FOLDERS),$(TSAN_SINGLE))
# The longest scripts first, so that none of them runs alone at the end.
E2E_LONGEST  := $(patsubst %,tests/e2e/test_%.py,promises groups_crash groups lost_files members first_start lease restore names disk)
E2E_SCRIPTS  := $(E2E_LONGEST) $(filter-out $(E2E_LONGEST),\
    $(wildcard tests/web/test_*.py tests/e2e/test_*.py tests/diff/test_*.py tests/examples/test_*.py tests/upgrade/test_*.py))

.PHONY: unit-programs stress-programs both-programs fuzz-programs deps demo test check asan tsan e2e fuzz lint format bench \
	install uninstall
unit-programs: $(addprefix $(OUT)/,$(addsuffix /all,$(UNIT_FOLDERS)) $(SINGLE_TESTS))
stress-programs: $(addprefix $(OUT)/,$(addsuffix /all,$(TSAN_FOLDERS)) $(TSAN_SINGLE))
both-programs: $(OUT)/holdfastd $(OUT)/holdfastctl # tests/e2e/test_partition*.py need them with MODE=asan

deps:
	@.ci/deps build demo test lint bench count

# The two commands of the README: they install what is missing and say so.
demo:
	@.ci/deps demo
	@$(MAKE) --no-print-directory -j$(CORES) all
	@tests/e2e/demo

# examples/golinks on five nodes, until Ctrl-C.
.PHONY: demo-web
demo-web:
	@.ci/deps golinks
	@$(MAKE) --no-print-directory -j$(CORES) all
	@tests/examples/demo_web.py

test:
	@.ci/deps build test
	@$(MAKE) --no-print-directory check

# The simulator starts first because it takes longest. End-to-end tests mostly wait for elections, so more of them run at a time.
SIM_ITEM := "sim/fixed-and-fresh-seeds=$(MAKE) --no-print-directory sim"
E2E_ITEMS = $(foreach t,$(E2E_SCRIPTS),"$(patsubst tests/%.py,%,$(t))=/usr/bin/python3 $(t)")
E2E_JOBS  = $$(($(CORES) * 2))
check:
	$(MAKE) --no-print-directory -j$(CORES) all
	$(MAKE) --no-print-directory -j$(CORES) MODE=asan unit-programs both-programs
	$(MAKE) --no-print-directory -j$(CORES) MODE=tsan stress-programs
	$(MAKE) --no-print-directory -j$(CORES) $(SIM)
	@tests/run --jobs $(E2E_JOBS) $(SIM_ITEM) $(E2E_ITEMS) $(ASAN_ITEMS) $(TSAN_ITEMS)

.PHONY: quick

# The edit loop: unit tests and tests by paper section, under AddressSanitizer. `make quick` leaves out the long files, which try
# every crash point, every interleaving or many random histories. `make asan` and `make test` run them.
quick: LEFT_OUT := $(addprefix tests/unit/,actor/test_%_interleavings raft/test_links raft/test_random_cluster \
    $(addprefix kv/test_,lease model) $(addprefix store/test_,kv_compact kv_db log_crash log_damage restore) \
    $(addprefix node/multi/test_multi_,commit hash watch) node/watch/test_watch_actor)
quick asan:
	$(MAKE) --no-print-directory -j$(CORES) MODE=asan unit-programs
	@tests/run --jobs $(E2E_JOBS) $(ASAN_ITEMS)
	@$(if $(LEFT_OUT),echo "make asan also runs the long test files")

tsan:
	$(MAKE) --no-print-directory -j$(CORES) MODE=tsan stress-programs
	@tests/run $(TSAN_ITEMS)

e2e: all
	$(MAKE) --no-print-directory -j$(CORES) MODE=asan both-programs
	@tests/run --jobs $(E2E_JOBS) $(E2E_ITEMS)

# Applications that use etcd, on three nodes of holdfast: PostgreSQL under Patroni, and Prometheus.
.PHONY: test-apps
APP_ITEMS = $(foreach t,$(wildcard tests/apps/test_*.py),"$(patsubst tests/%.py,%,$(t))=/usr/bin/python3 $(t)")
test-apps:
	@.ci/deps apps
	@$(MAKE) --no-print-directory -j$(CORES) all
	@tests/run $(APP_ITEMS)

# Both programs for arm64, and a node under qemu. It adds that architecture to dpkg, so a chroot or a container suits it best.
.PHONY: test-arm64
test-arm64:
	@.ci/deps arm64
	@$(MAKE) --no-print-directory -j$(CORES) BUILD=$(BUILD)/arm64 CC=aarch64-linux-gnu-gcc AR=aarch64-linux-gnu-gcc-ar \
	    PKG_CONFIG=aarch64-linux-gnu-pkg-config $(BUILD)/arm64/$(MODE)/holdfastd $(BUILD)/arm64/$(MODE)/holdfastctl
	@tests/e2e/arm64.sh $(BUILD)/arm64/$(MODE)

# libFuzzer (which needs clang) sends hostile bytes through the decoders. The number of inputs and the seed are fixed, so that
# each run does the same. It starts from the inputs in tests/fuzz/corpus. A longer run: make fuzz FUZZ_INPUTS=50000000 FUZZ_SEED=2
FUZZ_SOURCES := $(patsubst tests/%.c,%,$(wildcard tests/fuzz/fuzz_*.c))
FUZZ_INPUTS  ?= 200000
FUZZ_SEED    ?= 1
$(OUT)/tests/fuzz/%: $(OUT)/tests/fuzz/%.o $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -fsanitize=fuzzer -o $@ $< $(LIBRARY_FILES) $(PKG_LIBS)

fuzz-programs: $(addprefix $(OUT)/tests/,$(FUZZ_SOURCES))

fuzz:
	$(MAKE) --no-print-directory -j$(CORES) CC=clang MODE=fuzz fuzz-programs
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
	@.ci/deps build test
	@$(MAKE) --no-print-directory -j$(CORES) all
	@BUILD=$(abspath $(BUILD)) /usr/bin/python3 tests/diff/diff.py --ops $(OPS) $(if $(AUTH),--auth) $(if $(SEED),--seed $(SEED)) \
	    $(if $(FAMILIES),--families $(FAMILIES)) $(if $(SHRINK),--shrink) $(if $(PAUSES),--pauses) $(if $(AGAINST),--against $(AGAINST))

diff-docs:
	@/usr/bin/python3 tests/diff/diff.py --docs
	@/usr/bin/python3 tests/e2e/client_table.py

lint:
	@.ci/deps build lint
	@$(MAKE) --no-print-directory -j$(CORES) all layers
	@.ci/lint

format:
	clang-format -i $$(git ls-files 'src/*.[ch]' 'include/*.h' 'tests/*.[ch]')

-include tests/bench/bench.mk

.PHONY: bench-snapshot bench-reads bench-pages
bench-snapshot:
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j$(CORES) all
	@/usr/bin/python3 tests/bench/snapshot.py

.PHONY: bench-partitions
bench-partitions:
	@.ci/deps test bench
	@$(MAKE) --no-print-directory -j$(CORES) all $(OUT)/tests/bench/sequencer
	@/usr/bin/python3 tests/bench/partitions.py $(BENCH)

bench-reads:
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j$(CORES) all
	@/usr/bin/python3 tests/bench/reads.py

# ETCD=PROGRAM compares with another etcd than Debian's.
bench-pages:
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j2 all
	@/usr/bin/python3 tests/bench/pages.py $(if $(ETCD),--etcd $(ETCD))

.PHONY: bench-tls
bench-tls:
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j$(CORES) all
	@/usr/bin/python3 tests/bench/tls.py $(if $(ETCD),--etcd $(ETCD))

.PHONY: prove-five
prove-five:
	@.ci/deps test
	@$(MAKE) --no-print-directory -j$(CORES) all
	@/usr/bin/python3 tests/e2e/five.py

# Debian's zsh has its own folder below /usr; below /usr/local all zsh use the same one.
ZSH_FOLDER := $(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)
# Everything that is installed: RIGHTS:FILE:PLACE below PREFIX
INSTALLED := 755:$(OUT)/holdfastd:bin/holdfastd 755:$(OUT)/holdfastctl:bin/holdfastctl \
	644:systemd/holdfastd.service:lib/systemd/system/holdfastd.service \
	644:systemd/holdfastd@.service:lib/systemd/system/holdfastd@.service \
	644:systemd/holdfast.sysusers:lib/sysusers.d/holdfast.conf \
	644:etc/holdfast.conf:share/doc/holdfast/holdfast.conf \
	$(foreach page,$(MAN_PAGES),644:$(OUT)/man/$(page):share/man/man$(lastword $(subst ., ,$(page)))/$(page)) \
	$(foreach program,holdfastctl holdfastd,\
	    644:$(OUT)/completions/$(program).bash:share/bash-completion/completions/$(program) \
	    644:$(OUT)/completions/$(program).zsh:share/zsh/$(ZSH_FOLDER)/_$(program) \
	    644:$(OUT)/completions/$(program).fish:share/fish/vendor_completions.d/$(program).fish)

install: all
	@set -e; for file in $(INSTALLED); do \
	    rest=$${file#*:}; to="$(DESTDIR)$(PREFIX)/$${rest#*:}"; \
	    install -D -m "$${file%%:*}" "$${rest%%:*}" "$$to"; \
	    case "$$to" in *.service) sed -i 's#=/usr/bin/#=$(PREFIX)/bin/#' "$$to" ;; esac; \
	    echo "  $$to"; \
	done

uninstall:
	@for file in $(INSTALLED); do rm -f "$(DESTDIR)$(PREFIX)/$${file##*:}"; done

# The Debian packages, in $(BUILD)/deb. They are built in a copy, so nothing is left in the source tree.
.PHONY: deb
deb:
	@.ci/deps build deb
	@.ci/deb "$(BUILD)/deb"

clean:
	rm -rf $(BUILD)

-include $(shell find $(OUT) -name '*.d' 2>/dev/null)
.SECONDARY:
