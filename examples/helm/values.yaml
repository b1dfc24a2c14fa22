# SPDX-License-Identifier: Apache-2.0
# docs/helm.md explains these values.

image:
  repository: "" # required: where you have pushed the release image
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# 3 tolerate one failure, and 5 tolerate two. 1 is for development.
replicas: 3

persistence:
  size: 8Gi
  storageClass: "" # default: the cluster's default class

# A node sizes its caches and limits from the memory limit.
resources:
  requests: {cpu: 100m, memory: 1Gi}
  limits: {cpu: "2", memory: 1Gi}

# true: generate no credentials, and let anyone who can reach the pods read and write all keys.
insecure: false

tls:
  existingSecret: "" # with tls.crt, tls.key and ca.crt; default: a generated CA and certificate
  extraHosts: [] # more DNS names or IP addresses for the generated certificate
  clientCertificates: false # true: clients need a certificate from the CA (mTLS), and no root password is generated

auth:
  existingSecret: "" # with the root password; default: a generated one
  passwordKey: password

backup:
  to: "" # s3://BUCKET/PATH; enables continuous backup
  existingSecret: "" # with the key `credentials`, in the format of ~/.aws/credentials
  endpoint: "" # default: AWS
  region: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {cpu: "1", memory: 1Gi}

# Start a new release from an archive. It uses backup's Secret, endpoint and region.
restore:
  from: "" # s3://BUCKET/PATH
  at: "" # such as "2027-01-01 14:05 UTC"; default: the latest point

# Any other setting of holdfast.conf, such as {compaction: {keep_s: 600}}.
config: {}

service:
  type: ClusterIP
  annotations: {}

networkPolicy:
  enabled: false
  clients: # who may reach the client port, as a list of NetworkPolicyPeer
    - podSelector: {}

# Both need the Prometheus Operator. The rules cover all releases, so enable them in only one.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Admission policies that keep rollouts from costing quorum. They are cluster-wide, and shared by all releases.
installQuorumGuard: true

podAntiAffinity: preferred # "required": never two pods on one Kubernetes node
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
podSecurityContext: # on OpenShift, the IDs 999 are omitted
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

clusterDomain: cluster.local
fullnameOverride: ""
