# A member of a cluster of three: granary --config-file silo-config/raft.yml
# Use the same file on each machine, except for the name and the advertised URLs.
name: one
data-dir: /var/lib/granary
listen-client-urls: https://0.0.0.0:2379
advertise-client-urls: https://granary-1.example:2379

# The peer address. Only the other members should be able to reach it.
listen-peer-urls: https://0.0.0.0:2380
initial-advertise-peer-urls: https://granary-1.example:2380

# Mutual TLS for the client and peer ports. Every member needs the same file: openssl rand -hex 32 > secret
secret-file: /etc/granary/secret
# Health and metrics, which need no secret.
listen-metrics-urls: http://0.0.0.0:2381

# These apply only to the first start. A member that joins later, after etcdctl member add, has the state existing.
initial-cluster: one=https://granary-1.example:2380,two=https://granary-2.example:2380,three=https://granary-3.example:2380
initial-cluster-state: new
initial-cluster-wait: forever

quota-backend-bytes: 8GiB
log-format: json
