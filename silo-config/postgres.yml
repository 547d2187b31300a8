# One of several silos with their log in PostgreSQL: granary --config-file silo-config/postgres.yml
# The same file on each machine but for the name and the addresses. With a password in the
# connection string the file is for its owner alone: chmod 600.
name: one
engine: postgres
postgres: postgresql://granary:change-me@db-1.example,db-2.example/granary?sslmode=verify-full
data-dir: /var/lib/granary
listen-client-urls: http://0.0.0.0:2379
advertise-client-urls: http://granary-1.example:2379

# The others call this one here: nobody else is to get in.
listen-peer-urls: https://0.0.0.0:2380
initial-advertise-peer-urls: https://granary-1.example:2380
peer-auto-tls: true

quota-backend-bytes: 8GiB
log-format: json

# Milliseconds of silence after which another process leads.
election-timeout: 1000
heartbeat-interval: 100
