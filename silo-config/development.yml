# One server on this machine for development: granary --config-file silo-config/development.yml
name: development
data-dir: development.granary
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379
log-level: info

# Set to true to trace every request. A collector, such as Jaeger, must listen on port 4317.
enable-distributed-tracing: false
distributed-tracing-address: localhost:4317
distributed-tracing-sampling-rate: 1000000
