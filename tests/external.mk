# SPDX-License-Identifier: Apache-2.0
# The suites that CI leaves out, because they need large programs or programs from outside Debian. docs/testing.md describes them.

# Applications that use etcd, on three nodes of holdfast: PostgreSQL under Patroni, and Prometheus.
.PHONY: test-apps
test-apps:
	@.ci/deps apps
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,$(wildcard tests/apps/test_*.py))

# The programs of docs/clients.md. It needs Go, Node.js with npm, and Java with Maven, which fetch the libraries.
CLIENT_LIBRARIES ?= $(abspath $(BUILD))/clients
.PHONY: test-clients
test-clients:
	@.ci/deps clients
	@tests/clients/install.sh $(CLIENT_LIBRARIES)
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/clients/test_programs.py,CLIENT_LIBRARIES=$(CLIENT_LIBRARIES))

# schemathesis sends requests that it makes of the OpenAPI file to real nodes, and compares their answers with the file.
SCHEMATHESIS_VERSION := 4.32.5
SCHEMATHESIS         := $(abspath $(BUILD))/schemathesis-$(SCHEMATHESIS_VERSION)
.PHONY: test-openapi
test-openapi:
	@.ci/deps clients
	@test -x $(SCHEMATHESIS)/bin/schemathesis || { /usr/bin/python3 -m venv $(SCHEMATHESIS) && \
	    $(SCHEMATHESIS)/bin/pip install --quiet schemathesis==$(SCHEMATHESIS_VERSION); }
	@$(MAKE) -j$(CORES) all
	@tests/run "openapi/test_schemathesis=$(SCHEMATHESIS)/bin/python3 tests/openapi/test_schemathesis.py"

# Kubernetes moves from etcd to holdfast and back, and works on a slow disk. KUBERNETES=FOLDER has its programs; otherwise micromamba
# installs them from conda-forge. kubeadm's flags need a newer etcd than Debian's, which Go builds.
KUBERNETES ?= $(BUILD)/kubernetes/bin
.PHONY: test-kubernetes
test-kubernetes:
	@.ci/deps build test
	@test -x $(KUBERNETES)/kubeadm || micromamba create -y -q -p $(abspath $(BUILD))/kubernetes --override-channels -c conda-forge \
	    kubernetes-server=1.34 kubernetes-client=1.34
	@tests/etcd_files/build.sh $(GO_PROGRAMS)
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,$(wildcard tests/kubernetes/test_*.py),PROGRAMS=$(abspath $(KUBERNETES)):$(GO_PROGRAMS)/etcd-3.6)

# Backups in real S3 servers. WEED=PROGRAM names SeaweedFS, and MINIO=FOLDER has minio and mc. Otherwise micromamba installs them from
# conda-forge.
WEED  ?= $(BUILD)/seaweedfs/bin/weed
MINIO ?= $(abspath $(BUILD))/minio/bin
.PHONY: minio test-s3 test-booted
minio:
	@test -x $(MINIO)/mc || micromamba create -y -q -p $(abspath $(BUILD))/minio --override-channels -c conda-forge minio-server minio-client

test-s3: minio
	@.ci/deps s3
	@command -v $(WEED) >/dev/null || micromamba create -y -q -p $(abspath $(BUILD))/seaweedfs --override-channels -c conda-forge seaweedfs
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/s3/test_seaweedfs.py,WEED=$(WEED)) $(call script_items,tests/s3/test_minio.py,MINIO=$(MINIO))

# docs/backups.md on booted machines with the Debian packages (tests/e2e/service/README.md). It needs root.
test-booted: minio
	@.ci/deps booted
	@test -n "$$HOLDFAST_DEBS" || $(MAKE) deb
	@export HOLDFAST_DEBS=$${HOLDFAST_DEBS:-$(abspath $(BUILD))/deb} MINIO=$(MINIO) && \
	    tests/e2e/service/machines.sh backup && tests/e2e/service/nfs.sh

# Files of etcd 3.5 to 3.7 and of kine. It needs Go, which builds these programs in GO_PROGRAMS.
GO_PROGRAMS ?= $(abspath $(BUILD))/go
.PHONY: test-etcd-files
test-etcd-files:
	@.ci/deps build test
	@tests/etcd_files/build.sh $(GO_PROGRAMS)
	@$(MAKE) -j$(CORES) all
	@tests/run $(call script_items,tests/etcd_files/test_kine.py,KINE=$(GO_PROGRAMS)/kine) \
	    $(foreach etcd,etcd-3.5 etcd-3.6 etcd-3.7,$(foreach t,test_etcd_files test_foreign_files,\
	        "$(etcd)/$(t)=ETCD_PROGRAMS=$(GO_PROGRAMS)/$(etcd) /usr/bin/python3 tests/e2e/$(t).py"))
