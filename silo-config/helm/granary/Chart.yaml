apiVersion: v2
name: granary
description: A strongly consistent key-value store that speaks the etcd v3 API
type: application
# .ci/release replaces both versions with that of the build.
version: 0.2.0-alpha.0
appVersion: 0.2.0-alpha.0
kubeVersion: ">=1.25.0-0"
keywords: [etcd, key-value, coordination, raft, postgresql]
annotations:
  licenses: Apache-2.0
