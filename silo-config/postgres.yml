# A member of a cluster with its log in PostgreSQL: granary --config-file silo-config/postgres.yml
# Use the same file on each machine, except for the name and the addresses. If the
# connection string contains a password, restrict the file to its owner: chmod 600.
name: one
engine: postgres
postgres: postgresql://granary:change-me@db-1.example,db-2.example/granary?sslmode=verify-full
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

quota-backend-bytes: 8GiB
log-format: json

# Milliseconds without a heartbeat after which another member becomes the leader.
election-timeout: 1000
heartbeat-interval: 100
