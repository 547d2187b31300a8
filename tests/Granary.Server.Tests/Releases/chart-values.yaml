# The chart values of every release, with their defaults. Add values at a release. CONTRIBUTING.md says how to remove one.

image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
clusterSecret:
  existingSecret: ""
  secretKey: secret
trustedNetwork: false
engine: raft
replicas: 3
raft:
  confirmReplicas: 0
  initialClusterState: auto
readReplicas:
  count: 0
  resources: {}
  hostStores: false
  confirmStoreHosts: -1
storeRouting:
  domain: ""
  port: 2379
# The default is no store.
stores:
  team-a:
    port: 12379
    replicas: 3
    quotaBackendBytes: 2Gi
    autoCompactionRetention: 1h
    maxRate: 500
    maxByteRate: 5M
    advertiseClientUrls: ["https://team-a.example:2379"]
    trustedCa: { existingSecret: team-a-ca, secretKey: ca.crt }
    allowClients: ["*"]
    rootPassword: { existingSecret: team-a-root, secretKey: password }
    clientsFrom: []
postgres:
  existingSecret: ""
  secretKey: connection
  schema: granary
tls:
  client:
    existingSecret: ""
    clientCertAuth: false
  peer:
    existingSecret: ""
auth:
  enabled: false
  existingSecret: ""
  secretKey: password
  clientCertSecret: ""
  image:
    repository: curlimages/curl
    tag: 8.11.1
    pullPolicy: IfNotPresent
  resources:
    requests: { cpu: 10m, memory: 16Mi }
    limits: { memory: 64Mi }
oidc:
  kubernetes:
    enabled: false
    url: https://kubernetes.default.svc.cluster.local
    audience: granary
  issuers: []
  rules: []
backup:
  url: ""
  interval: 10s
  baseInterval: 24h
  retention: 7d
  s3:
    region: ""
    existingSecret: ""
  existingClaim: ""
  encryption:
    existingSecret: ""
    secretKey: key
autoCompactionRetention: "0"
quotaBackendBytes: 2Gi
logLevel: info
logFormat: json
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
persistence:
  enabled: true
  size: 10Gi
  storageClass: ""
listenOnPodIP: false
service:
  type: ClusterIP
  annotations: {}
  extraHostNames: []
serviceAccount:
  annotations: {}
networkPolicy:
  enabled: true
  clientsFrom: []
  metricsFrom: []
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
resources:
  requests: { cpu: 500m, memory: 512Mi }
startupProbe: { periodSeconds: 2, timeoutSeconds: 8, failureThreshold: 43200 }
livenessProbe: { periodSeconds: 10, timeoutSeconds: 8, failureThreshold: 6 }
readinessProbe: { periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 3 }
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1654
  runAsGroup: 1654
  fsGroup: 1654
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
zoneFrom: metadata.labels['topology.kubernetes.io/zone']
podAntiAffinity: preferred
affinity: {}
