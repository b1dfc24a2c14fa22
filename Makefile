# SPDX-License-Identifier: Apache-2.0
# holdfast: `make help` lists the targets that matter. Those of the tests are in tests/tests.mk.
# Variables: CC=gcc|clang  MODE=release|debug|asan|tsan|fuzz  PREFIX=/usr  DESTDIR=  BUILD=build  LTO=
# Warnings are errors only with WERROR=-Werror, as in CI: a newer compiler or library must not keep a user from building.

MAKEFLAGS += --no-builtin-rules --no-print-directory

MODE    ?= release
BUILD   ?= build
OUT     := $(BUILD)/$(MODE)
PREFIX  ?= /usr
VERSION := $(shell sed -n '1p' VERSION 2>/dev/null || echo 0.0.0)

PKGS := sqlite3 libconfig libnghttp2 libprotobuf-c jansson libcares libxxhash libssl libcrypto libxcrypt libjwt zlib yaml-0.1
PKG_CONFIG ?= pkg-config
# Debian 12 has no libllhttp, only its source in the package node-llhttp.
LLHTTP_SOURCES := $(shell $(PKG_CONFIG) --exists libllhttp 2>/dev/null || ls /usr/share/llhttp/*.c 2>/dev/null)
PKGS       += $(if $(LLHTTP_SOURCES),,libllhttp)
PKG_CFLAGS := $(shell $(PKG_CONFIG) --cflags $(PKGS) 2>/dev/null)
PKG_LIBS   := $(shell $(PKG_CONFIG) --libs $(PKGS) 2>/dev/null) $(if $(LLHTTP_SOURCES),-L$(OUT)/llhttp -lllhttp)
# Only holdfastctl has these. It loads a shared libcurl when it needs it (src/cli/backup/storage/s3_http.c), so only a static one is linked.
CTL_PKGS     := libzstd expat libedit
PKG_CFLAGS   += $(shell $(PKG_CONFIG) --cflags $(CTL_PKGS) libcurl 2>/dev/null)
CTL_PKG_LIBS := $(shell $(PKG_CONFIG) --libs $(CTL_PKGS) $(if $(filter -DCURL_STATICLIB,$(PKG_CFLAGS)),libcurl) 2>/dev/null)

# With some older versions the build would succeed, and the programs would fail later. SQLite 3.34 lacks syntax of the views,
# xxHash 0.7 computes other checksums, and libjwt 2 would refuse every token.
VERSIONS := 'sqlite3 >= 3.35' 'libssl >= 3.0' 'libxxhash >= 0.8' 'libcares >= 1.16' 'libconfig >= 1.5' 'libjwt >= 1.10' 'libjwt < 2' \
	'libzstd >= 1.4' $(if $(LLHTTP_SOURCES),,'libllhttp >= 8.1')

WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes \
	-Wmissing-prototypes -Wredundant-decls -Wvla -Wcast-qual -Wformat=2 -Wundef -Wwrite-strings \
	-Wimplicit-fallthrough $(WERROR)

# Builds for tests have checks that are too slow for production.
TESTED := -DHOLDFAST_CHECK_SLOW
MODE_release := -O2 -g -fno-omit-frame-pointer -D_FORTIFY_SOURCE=2 -fstack-protector-strong
MODE_debug   := -O1 -g $(TESTED)
# Sanitizers make the compiler slow, so these builds optimize little, and know lines but no variables. For gdb add CFLAGS=-g.
MODE_asan    := -Og -g1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all $(TESTED)
MODE_fuzz    := -O1 -g1 -fno-omit-frame-pointer -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all
MODE_tsan    := -Og -g1 -fno-omit-frame-pointer -fsanitize=thread $(TESTED)
$(if $(MODE_$(MODE)),,$(error MODE is "$(MODE)"; expected release, debug, asan, tsan or fuzz))

# The language is C23. Debian 12's gcc, which builds the releases, knows it only by this name (CONTRIBUTING.md).
STANDARD := -std=c2x
# Since GCC 15, {0} clears only the first member of a union, unless this option is given. The code that protobuf-c generates needs
# all of a oneof cleared; otherwise decoding a request can free a stray pointer. Older compilers reject the option.
STANDARD += $(shell $(CC) -fzero-init-padding-bits=unions -E - </dev/null >/dev/null 2>&1 && echo -fzero-init-padding-bits=unions)

CPPFLAGS_ALL := -D_GNU_SOURCE -Iinclude -Isrc -I$(OUT)/gen -DHOLDFAST_VERSION='"$(VERSION)"' $(PKG_CFLAGS) $(CPPFLAGS)
CFLAGS_ALL   := $(STANDARD) $(WARNINGS) $(MODE_$(MODE)) -pthread $(CFLAGS)
LDFLAGS_ALL  := $(MODE_$(MODE)) -pthread $(LDFLAGS)

# gcc optimizes the released holdfastd across files; LTO= turns that off. The objects also have machine code, for all other programs.
LTO ?= $(if $(filter release,$(MODE)),$(if $(findstring Free Software,$(shell $(CC) --version 2>/dev/null)),-flto=auto))
LTO_COMPILE := $(if $(LTO),$(LTO) -ffat-lto-objects -fno-strict-aliasing)
# A later -flto does not cancel -fno-lto. Objects from a packager's own -flto may lack machine code.
NO_LTO := $(if $(filter -flto%,$(CFLAGS)),,-fno-lto)
LDFLAGS_NODE := $(LDFLAGS_ALL) $(or $(if $(QUICK_LINK),,$(LTO)),$(NO_LTO))
LDFLAGS_ALL += $(NO_LTO)

# The folders of src/ that become libraries. A library uses only those to its right; the linker checks that (`layers`).
LIBRARIES := dropin node files api net pilot kv store auth raft config partition command actor usage base
LIBRARY_FILES := $(foreach name,$(LIBRARIES),$(OUT)/lib$(name).a)

PROTOS    := $(wildcard src/api/proto/*.proto)
PROTO_C   := $(patsubst src/api/proto/%.proto,$(OUT)/gen/%.pb-c.c,$(PROTOS))
PROTO_O   := $(PROTO_C:.c=.o)
PROTO_H   := $(PROTO_C:.c=.h)

# the files of a folder of src/, in up to two levels of subfolders
folder_objects = $(patsubst src/%.c,$(OUT)/src/%.o,$(wildcard src/$(1)/*.c src/$(1)/*/*.c src/$(1)/*/*/*.c))
# A folder changes when a file leaves it. A target that depends on these folders then loses that file's object.
folders_of = $(sort $(dir $(wildcard $(1)/*.c $(1)/*/*.c $(1)/*/*/*.c)))

# The programs that scripts under tests/ run.
export HOLDFAST_BIN ?= $(abspath $(OUT))

CORES := $(shell nproc)

# V=1 shows the commands
Q := $(if $(V),,@)
say = @[ ! -t 1 ] || printf '\033[K'; printf '  %-4s %s\n' $(1) $(2)

# The first line of each recipe that compiles a file. It updates one line on a terminal, and prints every hundredth file elsewhere.
# The first use counts the files with a dry run of the same goals, in which MAKE=: keeps recursive calls from counting.
ifdef COUNT_OBJECTS
progress = @: object to compile
else ifeq ($(V)$(findstring s,$(filter-out -%,$(firstword $(MAKEFLAGS)))),)
count_objects = MAKEFLAGS='$(subst ','\'',$(MAKEOVERRIDES))' $(MAKE_COMMAND) -n MAKE=: COUNT_OBJECTS=1 $(MAKECMDGOALS) 2>/dev/null | \
    grep -cx ': object to compile'
OBJECTS_DUE = $(eval OBJECTS_DUE := $$(shell $$(count_objects)))$(OBJECTS_DUE)
progress = @$(eval OBJECTS_BEGUN += x) count=$(words $(OBJECTS_BEGUN)); line="  CC   $(OUT): $$count of $(OBJECTS_DUE) files"; \
    if [ $$count = $(OBJECTS_DUE) ]; then echo "$$line"; \
    elif [ -t 1 ]; then printf '%s\r' "$$line"; \
    elif [ $$((count % 100)) = 1 ]; then echo "$$line"; fi
endif

.PHONY: all clean
all: $(OUT)/holdfastd $(OUT)/holdfastctl $(OUT)/holdfast-etcd texts

define HELP
make               build holdfastd, holdfastctl and holdfast-etcd in $(OUT)
make demo          run a three-node demo cluster
make install       install binaries, systemd units and man pages under PREFIX=$(PREFIX)
make deb           build Debian packages against the system libraries
make dist          build a release: tarballs, packages, images; ARCH=amd64 or arm64 for only one
make deps          install the compiler and libraries; test targets install what they need

make quick         unit tests under AddressSanitizer; T=NAME runs one unit or end-to-end test
make test          unit tests, simulator and real processes; run it before a commit
make test-long     all other tests, long searches and mutants; PART=1 runs what CI runs
make test-external the suites outside CI: S3, booted machines, Kubernetes, clients and more
make soak HOURS=8  fresh seeds, fuzzers and a cluster under faults; run it before a release
make sim SEED=17   one seed of the simulator; SEEDS=1-1000 for many
make lint          linters and project rules; make format fixes formatting
make instructions  compare instruction counts per request with the baseline
make bench         benchmark against etcd; NAME=list shows all benchmarks

docs/testing.md lists the other test targets.
endef
.PHONY: help
help:
	@: $(info $(HELP))

define library_rule
$(OUT)/lib$(1).a: $(call folder_objects,$(1)) $(if $(filter api,$(1)),$(PROTO_O) $(OUT)/gen/web_files.o) $(call folders_of,src/$(1))
	@mkdir -p $$(@D)
	@rm -f $$@
	$$(Q)$$(AR) rcs $$@ $$(filter %.o,$$^)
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

# src/store/log and src/store/kv do not use each other: each links without the other.
$(OUT)/layers/store-without-%: $(call folder_objects,store) $(filter-out %/libstore.a,$(LIBRARY_FILES))
	@mkdir -p $(@D)
	$(Q)$(CC) $(LDFLAGS_ALL) -s -nostartfiles -Wl,--entry=0 -o $@ \
	    $(filter-out $(OUT)/src/store/$*/% $(OUT)/src/store/migrate/$*_%,$^) $(PKG_LIBS)

# The interface of src/store/sqlite (docs/sqlite.md). Other code includes no other header of it, also not indirectly, and calls
# nothing that leads to SQLite's files or WAL.
SQLITE_PUBLIC  := db cold_reads file_format vfs_file io_hooks frozen_file saved_pages purge page_wipe page_audit table_leaves wal_scan
SQLITE_PRIVATE := $(filter-out $(SQLITE_PUBLIC:%=src/store/sqlite/%.h),$(wildcard src/store/sqlite/*.h))
SQLITE_IO      := sqlite3_(vfs_\w+|wal_\w+|file_control|database_file_object|db_cacheflush|(de)?serialize)
OUTSIDE_SQLITE := $(patsubst src/%.c,$(OUT)/src/%.o,$(wildcard src/*.c)) \
    $(filter-out $(OUT)/src/store/sqlite/%,$(foreach name,$(LIBRARIES) cli manual,$(call folder_objects,$(name))))

.PHONY: layers
layers: $(addprefix $(OUT)/layers/,$(LIBRARIES) store-without-log store-without-kv) $(OUTSIDE_SQLITE)
	@grep -oF $(SQLITE_PRIVATE:src/store/%=-e %:) $(OUTSIDE_SQLITE:.o=.d); [ $$? = 1 ] || \
	    { echo "these headers are private to src/store/sqlite (docs/sqlite.md)" >&2; exit 1; }
	@readelf -sW $(OUTSIDE_SQLITE) >$(OUT)/layers/symbols
	@! grep -E '^File: | UND $(SQLITE_IO)$$' $(OUT)/layers/symbols | grep -B1 ' UND ' || \
	    { echo "only src/store/sqlite may use SQLite's VFS and WAL (docs/sqlite.md)" >&2; exit 1; }

# For --version. The file changes only when its text does. A copy of the tree without git needs COMMIT=.
COMMIT ?= $(shell test -e .git && git describe --always --abbrev=12 --exclude='*' --dirty=-modified 2>/dev/null)
.PHONY: always
$(OUT)/gen/commit.c: always
	@mkdir -p $(@D)
	@commit='$(COMMIT)'; text="const char *usage_commit = \"$${commit:-unknown}\";"; \
	    if [ ! -e $@ ] || { [ -n "$$commit" ] && [ "$$text" != "$$(cat $@)" ]; }; then echo "$$text" >$@; fi

$(OUT)/gen/commit.o: $(OUT)/gen/commit.c
	$(Q)$(CC) $(CFLAGS_ALL) -c -o $@ $<

# Link-time optimization is a third of the build's CPU time. The demo and the short tests omit it with QUICK_LINK=1, and leave
# a marker so that the next normal build links again.
LINKED_QUICKLY := $(OUT)/linked-quickly
$(OUT)/holdfastd: $(OUT)/src/main.o $(OUT)/gen/commit.o $(LIBRARY_FILES) $(if $(QUICK_LINK),,$(if $(wildcard $(LINKED_QUICKLY)),always))
	$(call say,LD,$@)
	@$(if $(QUICK_LINK),touch $(LINKED_QUICKLY))
	$(Q)$(CC) $(LDFLAGS_NODE) -o $@ $(filter %.o %.a,$^) $(PKG_LIBS)
	@$(if $(QUICK_LINK),,rm -f $(LINKED_QUICKLY))

CTL_LIBS := $(filter-out $(patsubst %,$(OUT)/lib%.a,node pilot actor),$(LIBRARY_FILES))
$(OUT)/holdfastctl: $(call folder_objects,cli) $(OUT)/gen/commit.o $(CTL_LIBS) $(call folders_of,src/cli)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $(filter %.o %.a,$^) $(PKG_LIBS) $(CTL_PKG_LIBS)

$(OUT)/holdfast-etcd: $(OUT)/src/holdfast_etcd.o $(OUT)/gen/commit.o $(CTL_LIBS)
	$(call say,LD,$@)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $^ $(PKG_LIBS)

# Manual pages and completions, from the tables of the command lines and of the configuration.
MAN_PAGES   := holdfastctl.1 holdfastd.8 holdfast-etcd.8 holdfast.conf.5
COMPLETIONS := $(foreach shell,bash zsh fish,holdfastctl.$(shell) holdfastd.$(shell))
.PHONY: texts
texts: $(addprefix $(OUT)/man/,$(MAN_PAGES)) $(addprefix $(OUT)/completions/,$(COMPLETIONS))

MANUAL_O := $(call folder_objects,manual) $(filter-out %/main.o,$(call folder_objects,cli))
$(OUT)/manual: $(MANUAL_O) $(CTL_LIBS)
	$(Q)$(CC) $(LDFLAGS_ALL) -o $@ $(MANUAL_O) $(CTL_LIBS) $(PKG_LIBS) $(CTL_PKG_LIBS)

$(OUT)/man/%: $(OUT)/manual etc/holdfast.conf
	@mkdir -p $(@D)
	$(Q)$(OUT)/manual $* etc/holdfast.conf >$@.part && mv $@.part $@

define completion_rule
$(OUT)/completions/%.$(1): src/usage/shell/complete.$(1)
	@mkdir -p $$(@D)
	$$(Q)sed 's/PROGRAM/$$*/g' $$< >$$@
endef
$(foreach shell,bash zsh fish,$(eval $(call completion_rule,$(shell))))

# All objects wait for the generated headers, and these for this check.
.PHONY: library-versions
library-versions:
	@$(PKG_CONFIG) --print-errors --short-errors --exists $(PKGS) $(CTL_PKGS) libcurl $(VERSIONS) || { \
	    echo "holdfast needs these libraries: run make deps on Debian 12 or 13, or install a release (docs/install.md)" >&2; exit 1; }

$(OUT)/gen/%.pb-c.c $(OUT)/gen/%.pb-c.h: src/api/proto/%.proto | library-versions
	@mkdir -p $(OUT)/gen
	$(Q)protoc --proto_path=src/api/proto --c_out=$(OUT)/gen $<

$(OUT)/gen/%.pb-c.o: $(OUT)/gen/%.pb-c.c $(PROTO_H) Makefile
	$(progress)
	$(Q)$(CC) $(STANDARD) $(MODE_$(MODE)) $(CPPFLAGS_ALL) -c -o $@ $<

# The files of the web console and the OpenAPI file become a table in libapi. Their folders change when a file is removed.
WEB_FILES := $(sort $(wildcard $(addprefix src/web/,*.html *.css *.svg *.js *.json */*.js)))
$(OUT)/gen/web_files.o: src/web/embed.sh src/api/web/web_console.h $(WEB_FILES) $(dir $(WEB_FILES))
	@mkdir -p $(@D)
	$(Q)src/web/embed.sh $(WEB_FILES) >$(@:.o=.c)
	$(Q)$(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) -c -o $@ $(@:.o=.c)

# Version 9 has only the strict mode. All programs link this archive, and all objects wait for the generated headers.
ifneq ($(LLHTTP_SOURCES),)
LLHTTP_INCLUDE := -isystem /usr/share/include/llhttp
$(OUT)/llhttp/libllhttp.a: $(LLHTTP_SOURCES) | library-versions
	@mkdir -p $(@D)
	$(Q)for file in $^; do $(CC) $(CPPFLAGS) $(MODE_release) $(CFLAGS) -w -DLLHTTP_STRICT_MODE=1 $(LLHTTP_INCLUDE) \
	    -c -o $(@D)/$$(basename $$file .c).o $$file || exit; done
	$(Q)$(AR) rcs $@ $(patsubst %.c,$(@D)/%.o,$(^F))
$(PROTO_H): | $(OUT)/llhttp/libllhttp.a
$(OUT)/src/net/http1.o: $(OUT)/llhttp/libllhttp.a
$(OUT)/src/net/http1.o: CPPFLAGS_ALL += $(LLHTTP_INCLUDE)
endif

$(OUT)/src/%.o: src/%.c | $(PROTO_H)
	@mkdir -p $(@D)
	$(progress)
	$(Q)$(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) $(LTO_COMPILE) -MMD -MP -c -o $@ $<

.PHONY: deps demo lint format install uninstall
deps:
	@.ci/deps build

# The two commands of the README: they install what is missing and say so.
demo:
	@.ci/deps demo
	@$(MAKE) -j$(CORES) QUICK_LINK=1 all
	@tests/examples/demo

# examples/golinks on five nodes, until Ctrl-C.
.PHONY: demo-web
demo-web:
	@.ci/deps golinks
	@$(MAKE) -j$(CORES) QUICK_LINK=1 all
	@tests/examples/demo_web.py

-include tests/tests.mk

SOURCES := $(wildcard src/*.c src/*/*.c src/*/*/*.c src/*/*/*/*.c)
LINT     = BUILD=$(BUILD) OUT=$(OUT) WARNINGS="$(WARNINGS)" .ci/lint
lint:
	@.ci/deps lint
	@$(MAKE) -j$(CORES) all layers build/load build/steady build/web_load
	@$(LINT)

format:
	@.ci/deps format
	clang-format -i $$(git ls-files 'src/*.[ch]' 'include/*.h' 'tests/*.[ch]')

-include tests/bench/bench.mk

.PHONY: prove-five
prove-five:
	@.ci/deps hosts
	@$(MAKE) -j$(CORES) all
	@/usr/bin/python3 tests/e2e/members/five.py

# Debian's zsh has its own folder below /usr; below /usr/local all zsh use the same one.
ZSH_FOLDER := $(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)
# Everything that is installed: RIGHTS:FILE:PLACE below PREFIX
INSTALLED := 755:$(OUT)/holdfastd:bin/holdfastd 755:$(OUT)/holdfastctl:bin/holdfastctl 755:$(OUT)/holdfast-etcd:bin/holdfast-etcd \
	644:systemd/holdfastd.service:lib/systemd/system/holdfastd.service \
	644:systemd/holdfastd@.service:lib/systemd/system/holdfastd@.service \
	644:systemd/holdfast-backup.service:lib/systemd/system/holdfast-backup.service \
	644:systemd/holdfast.sysusers:lib/sysusers.d/holdfast.conf \
	644:etc/holdfast.conf:share/doc/holdfast/holdfast.conf \
	$(foreach file,alerts.yml dashboard.json,644:etc/monitoring/$(file):share/holdfast/monitoring/$(file)) \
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
	@COMMIT=$(COMMIT) .ci/deb "$(BUILD)/deb"

# A release, in $(BUILD)/dist (docs/releasing.md). INPUTS=FOLDER has the packages of an earlier build, and ARCH= selects one
# architecture. The script calls .ci/deps.
.PHONY: dist
dist:
	@ARCH="$(ARCH)" .ci/dist/run "$(BUILD)/dist" $(INPUTS)

clean:
	rm -rf $(BUILD)

-include $(shell find $(OUT) -name '*.d' 2>/dev/null)
# make deletes the files that only pattern rules name. .SECONDARY would keep them too, but make would not build a missing one.
.PHONY: kept
kept: $(PROTO_C) $(PROTO_H) $(patsubst %.c,$(OUT)/%.o,$(wildcard tests/fuzz/*.c) $(SINGLE_TESTS:=.c))
