# docs/operations/helm.md is the manual of this chart. Every Secret named here must exist in the release's namespace.

image:
  # Required. No image is published: build silo-config/container/Dockerfile and push it to your registry.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# The cluster secret gives mutual TLS to the peer port, and to the client port unless that has tls.client.existingSecret.
clusterSecret:
  # A Secret with the output of `openssl rand -hex 32`, and its key. A running release cannot add or remove it.
  existingSecret: ""
  secretKey: secret

# The chart refuses a port that admits strangers. Set this if only trusted programs can reach the pods, or to upgrade an open release.
trustedNetwork: false

# raft or postgres. It cannot be changed later.
engine: raft

# The number of members. On Raft, changing it does not change the membership: see raft.confirmReplicas.
replicas: 3

raft:
  # To scale, run `etcdctl member add` or `member remove`, and then set both this and replicas to the new number.
  confirmReplicas: 0
  # What a member with an empty volume does: new founds a cluster, and existing only joins one.
  # auto is new until a member has been ready. A Job with the image auth.image records that.
  initialClusterState: auto

# Raft members that serve all requests but do not vote, behind the Service NAME-read. They share the other members' settings.
readReplicas:
  # At most 16, on Kubernetes 1.27 or newer. After lowering it, run `etcdctl member remove` for each replica that is gone.
  count: 0
  # Empty for those of the other members.
  resources: {}
  # Let them hold replicas of named stores, which adds capacity. Their volumes are then kept when their pods are removed.
  hostStores: false
  # Before fewer of them host stores, run `granary store drain` for the others, and set this to the number that remains.
  confirmStoreHosts: -1

# Serve each named store as STORE.DOMAIN on the client port, so that `granary store create` needs no new port and no upgrade of the release.
# The certificate in tls.client.existingSecret must be valid for *.DOMAIN, and a DNS wildcard must lead to the Service.
storeRouting:
  domain: ""
  # The port that clients dial, if a load balancer in front of the Service has another one.
  port: 2379

# Named stores, by name. After each install and upgrade, a Job creates each one or applies its settings. Removing an entry deletes no data.
stores: {}
#  team-a:
#    port: 12379                    # required without storeRouting.domain; all other values are optional
#    replicas: 3
#    quotaBackendBytes: 2Gi
#    autoCompactionRetention: 1h
#    maxRate: 500                   # requests per second at each replica; 0 for no limit
#    maxByteRate: 5M                # bytes per second, likewise
#    advertiseClientUrls: ["https://team-a.example:2379"]   # for the store's member list
#    trustedCa: { existingSecret: team-a-ca, secretKey: ca.crt }   # replaces the release's CA for this store's clients
#    allowClients: [team-a]         # common names of client certificates, or "*" for all clients
#    rootPassword: { existingSecret: team-a-root, secretKey: password }   # only used to create the store
#    clientsFrom: []                # replaces networkPolicy.clientsFrom for this port

postgres:
  # A Secret with the connection string, and its key.
  existingSecret: ""
  secretKey: connection
  # Each cluster needs its own. It cannot be changed later.
  schema: granary

tls:
  client:
    # A Secret with tls.crt and tls.key, valid for NAME.NAMESPACE.svc and *.NAME-peers.NAMESPACE.svc.
    # Without it, clients use the cluster secret, or else plain HTTP.
    existingSecret: ""
    # Require a client certificate from the CA in that Secret's ca.crt.
    clientCertAuth: false
  peer:
    # A Secret with tls.crt, tls.key and ca.crt, valid for *.NAME-peers.NAMESPACE.svc as a server and as a client.
    # Without it and the cluster secret, `helm install` generates such a Secret for Raft. `helm template` cannot.
    existingSecret: ""

auth:
  # Run a Job after each install and upgrade that creates the user root and enables authentication.
  enabled: false
  # A Secret with root's password, and its key.
  existingSecret: ""
  secretKey: password
  # With tls.client.clientCertAuth: a Secret with the client certificate of this Job and those of the stores, as tls.crt and tls.key.
  clientCertSecret: ""
  # For this Job and the one that records the founding: any image with a POSIX shell, od and curl. Granary's own has none of them.
  image:
    repository: curlimages/curl
    tag: 8.11.1
    pullPolicy: IfNotPresent
  resources:
    requests: { cpu: 10m, memory: 16Mi }
    limits: { memory: 64Mi }

# Logins with the tokens of identity providers; see docs/operations/identity-providers.md. They need auth.enabled.
oidc:
  # Trust this cluster's service accounts, as the issuer "k8s". The group of an account is its namespace.
  kubernetes:
    enabled: false
    # The "issuer" that `kubectl get --raw /.well-known/openid-configuration` shows.
    url: https://kubernetes.default.svc.cluster.local
    audience: granary
  # Each has name, url and audience, and optionally usernameClaim, groupsClaim, jwksUrl, refreshInterval, consoleClientId and consoleScopes.
  # For files, set existingSecret, and name its keys in caKey, jwksKey or bearerTokenKey.
  issuers: []
  # Such as { issuer: k8s, group: shop, roles: [shop] }, or with subject instead of group. The Job adds these rules and their missing roles.
  # It removes nothing: to revoke a role, delete it here and run `etcdctl user revoke-role`.
  rules: []

backup:
  # s3://BUCKET/PREFIX, or file:///backup with existingClaim. Empty for no backup.
  url: ""
  interval: 10s
  baseInterval: 24h
  retention: 7d
  s3:
    region: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Without it, the service account's or the node's role is used.
    existingSecret: ""
  # A ReadWriteMany PersistentVolumeClaim that every member mounts at /backup.
  existingClaim: ""
  encryption:
    # A Secret with the output of `openssl rand -hex 32`, and its key.
    existingSecret: ""
    secretKey: key

# The history that automatic compaction keeps, as a duration. "0" keeps all of it, until the quota is reached.
autoCompactionRetention: "0"
# The size at which the store rejects writes. Leave the volume at least three times as large.
quotaBackendBytes: 2Gi
logLevel: info
logFormat: json

# Further flags, each as --name or --name=value. $(NAME) is not expanded here or in extraEnv.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Kubernetes does not allow these to be changed later.
persistence:
  # Only the PostgreSQL engine can do without a volume. Each new pod then copies the store from the database.
  enabled: true
  size: 10Gi
  # Empty for the default class.
  storageClass: ""

# Listen only on the pod's primary IP address instead of on all interfaces. `kubectl port-forward` then cannot connect.
listenOnPodIP: false

service:
  type: ClusterIP
  annotations: {}
  # Further names and addresses that clients use, such as a load balancer's: for the cluster secret's certificate, /kv and the console.
  extraHostNames: []

serviceAccount:
  annotations: {}

# Admits only members to the peer port, where a connection has full access.
networkPolicy:
  enabled: true
  # NetworkPolicy peers that may reach the client port and the metrics port. Empty for all.
  clientsFrom: []
  metricsFrom: []

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

resources:
  requests: { cpu: 500m, memory: 512Mi }

# One day: a member waits indefinitely for a majority or the database, and copying a large store can take long. A member that cannot start exits.
startupProbe: { periodSeconds: 2, timeoutSeconds: 8, failureThreshold: 43200 }
livenessProbe: { periodSeconds: 10, timeoutSeconds: 8, failureThreshold: 6 }
readinessProbe: { periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 3 }

# These meet the Pod Security level restricted. 1654 is the image's user.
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
# The pod's field that has its --zone, by which named stores are spread; empty for none. Kubernetes 1.35 copies this label from the node.
zoneFrom: metadata.labels['topology.kubernetes.io/zone']
# Whether members run on different nodes: preferred, required or none. affinity.podAntiAffinity replaces it.
podAntiAffinity: preferred
affinity: {}
