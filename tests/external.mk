# SPDX-License-Identifier: Apache-2.0
# The suites that CI leaves out, because they need large programs or programs from outside Debian. docs/testing.md describes them.

# Runs all of them, or those in EXTERNAL="s3 apps". Downloads and third-party builds stay in $(BUILD) for the next run.
BOOTED   := $(addprefix booted-,systemd manual cloud-init package backup nfs)
EXTERNAL ?= s3 apps clients openapi kubernetes kubelet etcd-files $(BOOTED) dockerfile
.PHONY: test-external
test-external:
	@MAKE=$(MAKE_COMMAND) tests/external.sh $(BUILD)/external $(EXTERNAL)

# Prerequisites that .ci/deps cannot provide: $(call need,PROGRAM,DESCRIPTION), $(need_root), $(call from_conda,DIRECTORY,PACKAGES).
need       = { command -v $(1) >/dev/null || { echo "$@ needs $(2): $(1) is not in PATH" >&2; exit 1; }; }
need_go    = { go env GOTOOLCHAIN 2>/dev/null | grep -q . || { echo "$@ needs Go 1.27 in PATH" >&2; exit 1; }; }
need_root  = [ "$$(id -u)" = 0 ] || { echo "$@ needs root" >&2; exit 1; }
from_conda = { $(call need,micromamba,micromamba to install $(2)) && echo "  GET  $(2)" && \
    micromamba create -y -q -p $(abspath $(BUILD))/$(1) --override-channels -c conda-forge $(2); }

# Applications that use etcd, on three nodes of holdfast: PostgreSQL under Patroni, and Prometheus.
.PHONY: test-apps
test-apps:
	@.ci/deps apps e2e
	@$(MAKE) -j$(CORES) all released-programs
	@tests/run $(call script_items,$(wildcard tests/apps/test_*.py))

# The programs of docs/clients.md. The tools of each language fetch its libraries.
CLIENT_LIBRARIES ?= $(abspath $(BUILD))/clients
.PHONY: test-clients
test-clients:
	@$(need_root)
	@$(need_go) && $(call need,npm,Node.js 26 with npm) && $(call need,python3.15,Python 3.15)
	@$(call need,javac,JDK 25) && $(call need,mvn,Maven 3.10)
	@.ci/deps clients
	@tests/clients/install.sh $(CLIENT_LIBRARIES)
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/clients/test_programs.py,CLIENT_LIBRARIES=$(CLIENT_LIBRARIES))

# schemathesis sends requests that it makes of the OpenAPI file to real nodes, and compares their answers with the file.
SCHEMATHESIS_VERSION := 4.32.5
SCHEMATHESIS         := $(abspath $(BUILD))/schemathesis-$(SCHEMATHESIS_VERSION)
.PHONY: test-openapi
test-openapi:
	@$(call need,python3.15,Python 3.15)
	@.ci/deps clients
	@test -x $(SCHEMATHESIS)/bin/schemathesis || { python3.15 -m venv $(SCHEMATHESIS) && \
	    $(SCHEMATHESIS)/bin/pip install --quiet schemathesis==$(SCHEMATHESIS_VERSION); }
	@$(MAKE) -j$(CORES) all
	@tests/run "openapi/test_schemathesis=$(SCHEMATHESIS)/bin/python3 tests/openapi/test_schemathesis.py"

# Kubernetes moves from etcd to holdfast and back, and works on a slow disk. KUBERNETES=FOLDER has its programs; otherwise micromamba
# installs them from conda-forge. kubeadm's flags need a newer etcd than Debian's, which Go builds.
KUBERNETES ?= $(BUILD)/kubernetes/bin
.PHONY: test-kubernetes
test-kubernetes:
	@.ci/deps e2e
	@test -x $(KUBERNETES)/kubeadm || $(call from_conda,kubernetes,kubernetes-server=1.34 kubernetes-client=1.34)
	@tests/etcd_files/build.sh $(GO_PROGRAMS) etcd-3.6
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,$(wildcard tests/kubernetes/test_*.py),PROGRAMS=$(abspath $(KUBERNETES)):$(GO_PROGRAMS)/etcd-3.6)

# Backups in real S3 servers. WEED=PROGRAM names SeaweedFS, and MINIO=FOLDER has minio and mc. Otherwise micromamba installs them from
# conda-forge.
WEED  ?= $(BUILD)/seaweedfs/bin/weed
MINIO ?= $(abspath $(BUILD))/minio/bin
.PHONY: minio test-s3
minio:
	@test -x $(MINIO)/mc || $(call from_conda,minio,minio-server minio-client)

test-s3: minio
	@.ci/deps s3
	@command -v $(WEED) >/dev/null || $(call from_conda,seaweedfs,seaweedfs)
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/s3/test_seaweedfs.py,WEED=$(WEED)) $(call script_items,tests/s3/test_minio.py,MINIO=$(MINIO))

# The release image on a one-node Kubernetes cluster with a real kubelet (tests/kubelet/node.sh). It needs root. KUBELET=DIRECTORY has the
# binaries of Kubernetes, Helm and CoreDNS; otherwise micromamba installs them. KUBELET_RELEASE=DIRECTORY has the release to test;
# otherwise the current commit is built, once. T=NAME selects the tests with NAME in their file name.
KUBELET          ?= $(BUILD)/kubelet/bin
KUBELET_PACKAGES := $(foreach part,server client node,kubernetes-$(part)=1.34) kubernetes-helm coredns
KUBELET_DIST     := $(BUILD)/kubelet-dist
KUBELET_TESTS     = $(sort $(wildcard tests/kubelet/test_*$(T)*.py))
.PHONY: test-kubelet
test-kubelet: minio
	@$(need_root)
	@.ci/deps kubelet
	@test -x $(KUBELET)/kubelet || $(call from_conda,kubelet,$(KUBELET_PACKAGES))
	@[ -n "$(KUBELET_RELEASE)" ] || grep -qsx "commit $$(git rev-parse HEAD)" $(KUBELET_DIST)/holdfast-*-inputs || \
	    ARCH=$$(dpkg --print-architecture) HOLDFAST_XZ_LEVEL=0 .ci/dist/run $(KUBELET_DIST)
	@KUBELET=$(KUBELET) MINIO=$(MINIO) KUBELET_RELEASE=$(or $(KUBELET_RELEASE),$(KUBELET_DIST)) KUBELET_ROOT=$(BUILD)/kubelet-root \
	    tests/kubelet/node.sh tests/run --jobs 1 --timeout 1800 --isolate no $(call script_items,$(KUBELET_TESTS))

# The installed product on booted machines and in containers (tests/e2e/service/README.md). They need root.
SERVICE_DEBS = $(or $(HOLDFAST_DEBS),$(abspath $(BUILD))/deb)
SERVICE      = HOLDFAST_BASE=$(or $(HOLDFAST_BASE),$(abspath $(BUILD))/base-$(or $(HOLDFAST_SUITE),bookworm).tar) \
    HOLDFAST_DEBS=$(SERVICE_DEBS) MINIO=$(MINIO) tests/e2e/service
.PHONY: test-booted $(BOOTED:%=test-%) test-dockerfile booted-machines booted-binaries booted-packages
test-booted:
	@MAKE=$(MAKE_COMMAND) tests/external.sh $(BUILD)/external $(BOOTED)

booted-machines:
	@$(need_root)
	@.ci/deps build booted

booted-binaries: booted-machines
	@$(MAKE) -j$(CORES) all

# `make deb` always starts from scratch, so it is skipped unless a file is newer than the stamp $(1).
debs_are_current = [ -e $(1) ] && [ -z "$$(find $(filter-out build% tests,$(wildcard *)) .ci -newer $(1) -print -quit)" ]
booted-packages: booted-machines
	@mkdir -p $(BUILD)
	@stamp=$(BUILD)/deb/stamp; [ -n "$(HOLDFAST_DEBS)" ] || { $(call debs_are_current,$$stamp); } || { $(MAKE_COMMAND) deb && touch $$stamp; }

test-booted-systemd: booted-binaries
	@$(SERVICE)/systemd.sh

test-booted-manual test-booted-cloud-init: test-booted-%: booted-binaries
	@$(SERVICE)/machines.sh $*

test-booted-package test-booted-nfs: test-booted-%: booted-packages
	@$(SERVICE)/$*.sh

test-booted-backup: booted-packages minio
	@$(SERVICE)/machines.sh backup

test-dockerfile: HOLDFAST_SUITE := trixie
test-dockerfile:
	@$(need_root)
	@.ci/deps image
	@mkdir -p $(BUILD)
	@$(SERVICE)/image.sh

# Files of etcd 3.5 to 3.7 and of kine. It needs Go, which builds these programs in GO_PROGRAMS.
GO_PROGRAMS ?= $(abspath $(BUILD))/go
GO_ETCDS    := etcd-3.5 etcd-3.6 etcd-3.7
.PHONY: test-etcd-files
test-etcd-files:
	@.ci/deps e2e
	@tests/etcd_files/build.sh $(GO_PROGRAMS) $(GO_ETCDS) kine
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/etcd_files/test_kine.py,KINE=$(GO_PROGRAMS)/kine) \
	    $(foreach etcd,$(GO_ETCDS),$(foreach t,test_etcd_files test_foreign_files,\
	        "$(etcd)/$(t)=ETCD_PROGRAMS=$(GO_PROGRAMS)/$(etcd) /usr/bin/python3 tests/e2e/from_etcd/$(t).py"))
