# SPDX-License-Identifier: Apache-2.0
# The tests of a release (docs/testing.md). They take the files in DIST, which `make dist` has written, and need root and amd64.
DIST     ?= $(BUILD)/dist
UNPACKED := $(abspath $(BUILD))/dist-unpacked
SUITES   ?= bullseye bookworm trixie

.PHONY: unpack-dist test-dist test-dist-e2e test-dist-systems test-arm64
$(DIST)/SHA256SUMS:
	@$(MAKE) dist

unpack-dist: $(DIST)/SHA256SUMS
	@test "$(origin DIST)" != file || grep -qx "commit $$(git rev-parse HEAD)" $(DIST)/holdfast-*-inputs || \
	    { echo "$(DIST) is of another commit; run make dist, or name that folder with DIST=" >&2; exit 1; }
	@rm -rf $(UNPACKED)
	@set -e; for name in amd64 arm64; do \
	    mkdir -p $(UNPACKED)/$$name; tar -xf $(DIST)/holdfast-*-linux-$$name.tar.gz -C $(UNPACKED)/$$name --strip-components 1; \
	done
	@$(UNPACKED)/amd64/bin/holdfastd --version

test-dist: test-dist-systems test-arm64 test-dist-e2e

test-dist-systems: unpack-dist minio
	@.ci/deps dist deb booted image
	@tests/dist/files.sh $(DIST)
	@HOLDFAST_DIST=$(abspath $(DIST)) tests/e2e/service/image.sh
	@HOLDFAST_DEBS=$(abspath $(DIST)) tests/e2e/service/package.sh
	@set -e; for suite in $(SUITES); do \
	    HOLDFAST_SUITE=$$suite HOLDFAST_DIST=$(abspath $(DIST)) MINIO=$(MINIO) tests/e2e/service/machines.sh release; \
	done

test-arm64: unpack-dist
	@.ci/deps arm64
	@QEMU_LD_PREFIX=/usr/aarch64-linux-gnu ARM64_BIN=$(UNPACKED)/arm64/bin HOLDFAST_BIN=$(UNPACKED)/amd64/bin tests/run --jobs 1 \
	    "dist/arm64=tests/dist/arm64.sh $(UNPACKED)/arm64/bin" $(call script_items,tests/e2e/faults/arm64.py)

test-dist-e2e: E2E_ASAN :=
test-dist-e2e: unpack-dist
	@.ci/deps e2e browser
	@$(MAKE) -j$(CORES) all released-programs
	@HOLDFAST_BIN=$(UNPACKED)/amd64/bin tests/run --jobs $(TEST_JOBS) $(E2E_ITEMS)

# ---- make test-release, which CI runs ----
# Builds the amd64 release, installs it, and repeats the tests that depend on SQLite or the HTTP parser with the release's versions.
# The C tests are the objects of `make test` and `make fuzz`, linked again.
TRIAL      := $(abspath $(BUILD))/test-release
TRIAL_ROOT := $(TRIAL)/dist-work/sysroot-amd64
TRIAL_LIB  := $(TRIAL_ROOT)/usr/lib/x86_64-linux-gnu
TRIAL_OUT  := $(TRIAL)/$(MODE)
TRIAL_LLHTTP := $(TRIAL_ROOT)/usr/src/llhttp

TRIAL_UNITS := $(foreach folder,store files node/log node/flush node/snapshot node/fetch node/client/http,$(call tests_in,tests/unit/$(folder))) \
    $(addprefix tests/unit/,kv/test_damage node/test_data_dir node/test_install node/test_disk_actors \
        node/client/test_client_limits node/client/test_client_port net/test_http1 net/test_http1_strict)
TRIAL_SCENARIOS := trap_30_all_lose_power receipts_outlive_power_cuts power_cuts_behind_a_disk failed_sync_then_power_cut \
    members_after_a_power_cut
TRIAL_SCRIPTS := $(call e2e_tests,backup crash limits web rest curl tls sql names resolv_conf)

# These links omit the system's SQLite and parser, so they cannot fall back to them.
TRIAL_O    := $(TRIAL_OUT)/http1.o $(TRIAL_OUT)/sqlite_version.o
TRIAL_LIBS := $(TRIAL_LIB)/libsqlite3.a $(TRIAL_LIB)/libllhttp.a -lm $(filter-out -lsqlite3 -lllhttp,$(PKG_LIBS))

$(TRIAL_OUT)/http1.o: src/net/http1.c
	@mkdir -p $(@D)
	$(Q)$(CC) -isystem $(TRIAL_LLHTTP)/include $(CPPFLAGS_ALL) $(CFLAGS_ALL) -c -o $@ $<

$(TRIAL_OUT)/sqlite_version.o: tests/dist/sqlite_version.c
	@mkdir -p $(@D)
	$(Q)$(CC) -iquote $(TRIAL_ROOT)/usr/include $(CFLAGS_ALL) -c -o $@ $<

$(TRIAL_UNITS:%=$(TRIAL_OUT)/%): $(TRIAL_OUT)/%: $(OUT)/%.o $(TRIAL_O) $(TEST_LIB_O) $(LIBRARY_FILES)
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_ALL) $(TEST_LINKER) -o $@ $^ $(TRIAL_LIBS) -lcunit

# llhttp is compiled again, because the fuzzer needs its coverage. It calls its callbacks through another pointer type.
$(TRIAL_OUT)/fuzz_http1: $(OUT)/tests/fuzz/fuzz_http1.o $(TRIAL_O) $(OUT)/libnet.a $(OUT)/libbase.a
	$(Q)$(CC) $(LDFLAGS_ALL) -fsanitize=fuzzer -fno-sanitize=function -I$(TRIAL_LLHTTP)/include -o $@ $(TRIAL_LLHTTP)/src/*.c $^ $(TRIAL_LIBS)

.PHONY: test-release test-release-built trial-units trial-sim trial-fuzzer
trial-units: $(TRIAL_UNITS:%=$(TRIAL_OUT)/%)
trial-fuzzer:
	@$(MAKE) -s CC=clang MODE=fuzz $(TRIAL)/fuzz/fuzz_http1
# The simulator's own rule links it under another name.
trial-sim: $(TRIAL_O) $(LIBRARY_FILES) $(TEST_LIB_O)
	@$(MAKE) -s SIM=$(TRIAL)/sim LDFLAGS="$(LDFLAGS) $(TRIAL_O)" PKG_LIBS="$(TRIAL_LIBS)" $(TRIAL)/sim

test-release:
	@.ci/deps e2e fuzz
	@ARCH=amd64 HOLDFAST_XZ_LEVEL=0 .ci/dist/run $(TRIAL)/dist $(INPUTS)
	@$(MAKE) test-release-built

# Only the tests, on the release that test-release has built.
test-release-built: SIM := $(TRIAL)/sim
test-release-built:
	@rm -rf $(addprefix $(TRIAL)/,$(MODE) fuzz sim unpacked corpus)
	@mkdir $(TRIAL)/unpacked $(TRIAL)/corpus
	@tar -xf $(TRIAL)/dist/holdfast-*-linux-amd64.tar.gz -C $(TRIAL)/unpacked --strip-components 1
	@$(TRIAL)/unpacked/bin/holdfastd --version
	@$(MAKE) -j$(CORES) trial-units trial-sim trial-fuzzer
	@HOLDFAST_BIN=$(TRIAL)/unpacked/bin tests/run --jobs $(TEST_JOBS) \
	    "e2e/faults/test_promises power cuts=/usr/bin/python3 tests/e2e/faults/test_promises.py -k power_cut" \
	    $(call script_items,$(TRIAL_SCRIPTS)) "dist/install=tests/dist/install.sh $(TRIAL)/dist" \
	    "dist/upgrade=tests/dist/upgrade.sh $(TRIAL)/dist" \
	    $(foreach name,$(TRIAL_SCENARIOS),$(call sim_item,--scenario $(name))) \
	    $(call sim_item,--seeds 1-8) $(call sim_item,--seeds 1-2 --damage) \
	    "fuzz/fuzz_http1=$(TRIAL)/fuzz/fuzz_http1 -runs=$(FUZZ_INPUTS) -seed=$(FUZZ_SEED) -timeout=60 \
	        -artifact_prefix=$(TRIAL)/ $(TRIAL)/corpus tests/fuzz/corpus/fuzz_http1" \
	    $(foreach t,$(call first,%_flips %_entries,$(TRIAL_UNITS)),"dist/$(t:tests/%=%)=$(UNIT_ENV) $(TRIAL_OUT)/$(t)")
