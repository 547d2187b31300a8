# A member of a cluster of three: granary --config-file silo-config/raft.yml
# Use the same file on each machine, except for the name and the advertised URLs.
name: one
data-dir: /var/lib/granary
listen-client-urls: http://0.0.0.0:2379
advertise-client-urls: http://granary-1.example:2379

# The peer address. Only the other members should be able to reach it.
listen-peer-urls: https://0.0.0.0:2380
initial-advertise-peer-urls: https://granary-1.example:2380
peer-transport-security:
  cert-file: /etc/granary/peer.pem
  key-file: /etc/granary/peer.key
  trusted-ca-file: /etc/granary/peer-ca.pem

# These apply only to the first start. A member that joins later, after etcdctl member add, has the state existing.
initial-cluster: one=https://granary-1.example:2380,two=https://granary-2.example:2380,three=https://granary-3.example:2380
initial-cluster-state: new
initial-cluster-wait: forever

quota-backend-bytes: 8GiB
log-format: json
