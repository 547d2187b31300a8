# An in-memory server for tests. Its data is lost when it exits: granary --config-file silo-config/memory.yml
name: memory
engine: memory
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379
