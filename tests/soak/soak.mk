# SPDX-License-Identifier: Apache-2.0
# The test of a release: `make soak HOURS=8`. docs/testing.md describes it.

HOURS ?= 8
SOAK   = /usr/bin/python3 tests/soak/soak.py --build '$(BUILD)' --hours '$(HOURS)' $(if $(SEED),--seed '$(SEED)')

# The first line refuses bad arguments before the long build.
.PHONY: soak
soak:
	@$(SOAK) --check-arguments
	@.ci/deps hosts fuzz
	@$(MAKE) -j$(CORES) all
	@$(MAKE) -j$(CORES) MODE=release simulators
	@$(MAKE) -j$(CORES) CC=clang MODE=fuzz fuzz-programs
	@$(SOAK)
