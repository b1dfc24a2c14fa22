# SPDX-License-Identifier: Apache-2.0
# Benchmarks with targets, and the count of instructions. docs/benchmarks.md describes them.
# ETCD=PROGRAM compares with another etcd than Debian's. BENCH="--quick" passes options to the script.

.PHONY: bench bench-requests bench-tail bench-growth bench-start bench-scale bench-scan bench-capacity bench-backup
bench bench-requests: BENCH_SCRIPT := targets
bench bench-requests bench-tail bench-growth bench-start bench-scale bench-scan bench-capacity bench-backup:
	@.ci/deps bench
	@$(MAKE) --no-print-directory -j$(CORES) all
	@/usr/bin/python3 tests/bench/$(or $(BENCH_SCRIPT),$(@:bench-%=%)).py $(if $(ETCD),--etcd "$(ETCD)") $(BENCH)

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
