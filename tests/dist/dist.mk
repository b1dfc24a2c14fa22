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
	    "dist/arm64=tests/dist/arm64.sh $(UNPACKED)/arm64/bin" $(call script_items,tests/dist/test_arm64.py)

test-dist-e2e: unpack-dist
	@.ci/deps build test
	@$(MAKE) -j$(CORES) all released-programs
	@HOLDFAST_BIN=$(UNPACKED)/amd64/bin HOLDFAST_PARTITIONS_BIN=$(UNPACKED)/amd64/bin \
	    tests/run --jobs $(TEST_JOBS) $(E2E_ITEMS)
