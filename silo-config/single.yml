# One production server: granary --config-file silo-config/single.yml
# It accepts only local clients. For remote clients, set both URLs to a reachable address, and secret-file to a file with the output of
# `openssl rand -hex 32`. Put the data directory on a disk with low fsync latency.
name: single
data-dir: /var/lib/granary
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379
quota-backend-bytes: 8589934592
log-format: json

enable-distributed-tracing: true
distributed-tracing-address: localhost:4317
# Traces one request in a thousand, and every request whose caller is traced.
distributed-tracing-sampling-rate: 1000
