# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: holdfast
description: A strongly consistent, replicated key-value store with etcd's v3 API that manages its own membership
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.30.0-0" # for the sleep action of preStop
keywords: [etcd, key-value, raft]
