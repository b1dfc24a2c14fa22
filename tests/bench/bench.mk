# SPDX-License-Identifier: Apache-2.0
# The benchmarks, and the count of instructions. docs/benchmarks.md has their methods.

define BENCHMARKS
make bench [NAME=requests] [ETCD=PROGRAM] [BENCH="OPTION..."]

ETCD compares with another etcd than Debian's. BENCH passes options to the benchmark. NAME is one of these:

  requests    transactions, keepalives, lists, partitions and TLS handshakes
  rented      round trips, capped disks, values of all sizes, small reads and more machines; needs root
  tail        the slowest puts, also during a snapshot, a large deletion and a compaction
  start       the start of a node with many keys, and the cost of an idle one
  growth      reads and puts in a large store
  curves      rates as connections, versions and watchers grow
  scale       many watchers, many leases, and the pause after a crash of the leader
  sick        what clients get while one node has a bad disk or link; needs root
  pages       processor time and memory of pages, counts and very large lists
  reads       what linearizable reads cost the leader
  tls         handshakes, calls and memory with TLS
  http        counters, keys with a TTL, Idempotency-Key, folders and imports
  rights      what users and the audit log add
  partitions  what Raft groups cost
  capacity    what more machines gain; needs root
  replace     a node of a large store loses its disk under load; needs root
  snapshot    put latency, memory and CPU time while a node joins
  scan        puts while all nodes scan for damage
  backup      full copies, trial restores, restores and undo
  etcd-files  a million keys from etcd and back
  all         all that have tables in docs/benchmarks.md, which they replace; about two hours
endef
BENCH_BESIDE_ETCD := requests rented tail start growth curves scale sick pages tls replace
BENCH_ON_PAGE     := capacity partitions backup requests rented tail start growth scale sick http replace
BENCH_NAMES       := $(BENCH_BESIDE_ETCD) reads http rights partitions capacity snapshot scan backup etcd-files
# Some systems have NAME in their environment, so only the command line counts.
BENCH_NAME   := $(if $(filter command line,$(origin NAME)),$(NAME),requests)
BENCH_SCRIPT := tests/bench/$(subst -,_,$(patsubst http,plain_http,$(patsubst requests,targets,$(BENCH_NAME)))).py
BENCH_ETCD   := $(and $(ETCD),$(filter $(BENCH_NAME),$(BENCH_BESIDE_ETCD)),--etcd "$(ETCD)")

.PHONY: bench $(BENCH_NAMES:%=bench-%)
bench:
ifeq ($(BENCH_NAME),list)
	@: $(info $(BENCHMARKS))
else ifeq ($(BENCH_NAME),all)
	@failed=; for name in $(BENCH_ON_PAGE); do $(MAKE) bench NAME=$$name BENCH=--write || failed="$$failed $$name"; done; \
		[ -z "$$failed" ] || { echo "bench: failed:$$failed" >&2; exit 1; }
else ifneq ($(words $(filter $(BENCH_NAME),$(BENCH_NAMES))),1)
	$(error there is no benchmark "$(BENCH_NAME)"; make bench NAME=list shows them)
else
	@.ci/deps bench
	@$(MAKE) -j$(CORES) all build/load build/steady build/web_load $(OUT)/tests/bench/sequencer
	@/usr/bin/python3 $(BENCH_SCRIPT) $(BENCH_ETCD) $(BENCH)
endif

# `make bench-tail` is the older way to write `make bench NAME=tail`.
$(BENCH_NAMES:%=bench-%):
	@$(MAKE) bench NAME=$(@:bench-%=%)

# Compiler and libraries are Debian's. `make lint` builds these programs, too, for the checks.
DEBIAN_GO := env -u GOROOT GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS= /usr/bin/go
build/load: $(wildcard tests/bench/load/*.go)
build/web_load: tests/bench/web_load/main.go
build/load build/web_load:
	$(call say,GO,$@)
	$(Q)! /usr/bin/gofmt -d $^ | grep .
	$(Q)$(DEBIAN_GO) vet $^
	$(Q)$(DEBIAN_GO) build -o $@ $^

# Debian 12 has the client of etcd 3.4, whose package has another path.
OLD_ETCD_CLIENT := $(wildcard /usr/share/gocode/src/go.etcd.io/etcd/clientv3)
build/steady: tests/bench/steady/main.go
	$(call say,GO,$@)
	$(Q)! /usr/bin/gofmt -d $< | grep .
	$(Q)mkdir -p $(@D) && sed '$(if $(OLD_ETCD_CLIENT),s|etcd/client/v3|etcd/clientv3|)' $< >$@.go
	$(Q)$(DEBIAN_GO) vet $@.go
	$(Q)$(DEBIAN_GO) build -o $@ $@.go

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
