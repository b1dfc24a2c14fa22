# SPDX-License-Identifier: Apache-2.0
# The benchmarks, and the count of instructions. docs/benchmarks.md has their methods.

define BENCHMARKS
make bench [NAME=requests] [ETCD=PROGRAM] [OXIA=PROGRAM] [BENCH="OPTION..."]

ETCD names the etcd binary to compare with (default: Debian's). BENCH passes options to the benchmark. NAME is one of:

  requests    transactions, keepalives, lists, partitions and TLS handshakes
  rented      simulated cloud disks and links, value sizes and small reads; needs root
  sustained   throughput and file sizes at full load, once the files have stopped growing; needs root
  rivals      sustained puts beside etcd, Oxia and ZooKeeper; OXIA names the binary of Oxia
  sizing      CPU, memory, disk and network use at fixed write rates; needs root
  overload    goodput beyond the capacity, and the recovery; needs root
  tail        tail latency of puts, also during a snapshot, a large delete and a compaction
  start       restart time with many keys, and the cost of an idle node
  growth      reads and puts in a large store
  curves      throughput by number of connections, versions and watchers
  scale       many watchers, many leases, and failover time
  sick        latency while one node has a degraded disk or link; needs root
  timeline    latency, second by second, as the leader's disk degrades; needs root
  pages       CPU time and memory of pagination, counts and very large lists
  reads       the leader's cost of linearizable reads
  tls         handshakes, requests and memory with TLS
  http        counters, keys with a TTL, Idempotency-Key, directory listings and imports
  rights      overhead of RBAC and the audit log
  partitions  overhead of Raft groups
  capacity    throughput by number of machines; needs root
  replace     replacing a node of a large store under load; needs root
  cold        reads, restarts and maintenance in a store ten times larger than RAM; needs root
  costs       memory and other clients' latency during the most expensive requests; needs root
  snapshot    put latency, memory and CPU time while a node joins
  scan        puts while all nodes scrub their files
  backup      full backups, verification, restore and undo
  etcd-files  migrating a million keys from etcd and back
  all         all that are stored in docs/benchmarks.json, which they update; about eight hours
endef
BENCH_BESIDE_ETCD := requests rented sustained rivals overload tail start growth curves scale sick timeline pages tls replace
BENCH_ON_PAGE     := capacity partitions backup requests rented sustained rivals sizing overload tail start growth scale sick timeline http replace cold costs
BENCH_NAMES       := $(BENCH_BESIDE_ETCD) reads http rights partitions capacity snapshot scan backup etcd-files cold sizing costs
# Some systems have NAME in their environment, so only the command line counts.
BENCH_NAME   := $(if $(filter command line,$(origin NAME)),$(NAME),requests)
BENCH_SCRIPT := tests/bench/$(subst -,_,$(patsubst http,plain_http,$(patsubst requests,targets,$(BENCH_NAME)))).py
BENCH_ETCD   := $(and $(ETCD),$(filter $(BENCH_NAME),$(BENCH_BESIDE_ETCD)),--etcd "$(ETCD)")
BENCH_OXIA   := $(and $(OXIA),$(filter rivals,$(BENCH_NAME)),--oxia "$(OXIA)")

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
	@.ci/deps bench $(filter rivals,$(BENCH_NAME))
	@$(MAKE) -j$(CORES) all build/load build/steady build/web_load $(OUT)/tests/bench/sequencer build/slow_disk
	@/usr/bin/python3 $(BENCH_SCRIPT) $(BENCH_ETCD) $(BENCH_OXIA) $(BENCH)
endif

# `make bench-tail` is the older way to write `make bench NAME=tail`.
$(BENCH_NAMES:%=bench-%):
	@$(MAKE) bench NAME=$(@:bench-%=%)

# The load generators need the Go release that tests/bench/go.mod names. `make lint` builds them, too, for the checks.
build/load build/steady build/web_load: build/%: tests/bench/go.mod tests/bench/go.sum
	@$(need_go)
	$(call say,GO,$@)
	$(Q)! gofmt -d tests/bench/$* | grep .
	$(Q)go -C tests/bench vet ./$*
	$(Q)go -C tests/bench build -o $(abspath $@) ./$*
$(foreach name,load steady web_load,$(eval build/$(name): $(wildcard tests/bench/$(name)/*.go)))

$(OUT)/tests/bench/sequencer: $(OUT)/tests/bench/sequencer.o $(LIBRARY_FILES)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $< $(LIBRARY_FILES) $(PKG_LIBS)

build/slow_disk: tests/bench/slow_disk.c
	$(call say,CC,$@)
	$(Q)mkdir -p $(@D) && $(CC) $(STANDARD) -D_GNU_SOURCE -O2 $(WARNINGS) -o $@ $< \
	    $(patsubst -I%,-isystem %,$(shell $(PKG_CONFIG) --cflags --libs fuse3))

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
