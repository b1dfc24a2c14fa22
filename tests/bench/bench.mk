# SPDX-License-Identifier: Apache-2.0
# Benchmarks with targets, and the count of instructions. docs/benchmarks.md describes them.
# ETCD=PROGRAM compares with another etcd than Debian's. BENCH="--quick" passes options to the script.

BENCHES := bench $(addprefix bench-,requests growth tail curves start scale scan capacity backup)
.PHONY: $(BENCHES)
bench bench-requests: BENCH_SCRIPT := targets
$(BENCHES):
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j$(CORES) all build/load
	@/usr/bin/python3 tests/bench/$(or $(BENCH_SCRIPT),$(@:bench-%=%)).py $(if $(ETCD),--etcd "$(ETCD)") $(BENCH)

# Compiler and libraries are Debian's. `make lint` builds it, too, for the checks.
DEBIAN_GO := env -u GOROOT GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS= /usr/bin/go
build/load: $(wildcard tests/bench/load/*.go)
	$(call say,GO,$@)
	$(Q)! /usr/bin/gofmt -d $^ | grep .
	$(Q)$(DEBIAN_GO) vet $^
	$(Q)$(DEBIAN_GO) build -o $@ $^

$(OUT)/tests/bench/sequencer: $(OUT)/tests/bench/sequencer.o $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $< $(LIBRARY_FILES) $(PKG_LIBS)

LOCKSTEP := $(OUT)/tests/bench/instructions/lockstep
LOCKSTEP_CALLS := actor_create actor_thread_create pthread_create sigtimedwait epoll_wait poller_set_timer stopwatch_us \
	random_id socket_listen
$(LOCKSTEP): $(LOCKSTEP).o $(OUT)/tests/bench/instructions/workload.o $(OUT)/src/main.o $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) $(LOCKSTEP_CALLS:%=-Wl,--wrap=%) -o $@ $(filter %.o,$^) $(LIBRARY_FILES) $(PKG_LIBS)

.PHONY: instructions instructions-renew
instructions instructions-renew:
	@.ci/deps count
	@$(MAKE) --no-print-directory -j$(CORES) $(LOCKSTEP)
	@/usr/bin/python3 tests/bench/instructions/count.py $(LOCKSTEP) $(if $(filter %-renew,$@),--renew)
