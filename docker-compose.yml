# Three Granary members with their monitoring stack. Run docker compose up and etcdctl put a 1, then open:
#   http://localhost:16686  its traces, in Jaeger
#   http://localhost:9090   its metrics, in Prometheus
#   http://localhost:3000   its dashboard, in Grafana
# They listen only on localhost, because none of them requires a password.
#
# The members are at localhost:2379, 2389 and 2399. For a single server at localhost:2379 instead: docker compose up granary
# Their named store team-a is at localhost:12379, 12389 and 12399. The ports of four more stores are published.
#
# A second cluster, with its log in PostgreSQL: docker compose --profile postgres up, then
#   etcdctl --endpoints localhost:2381,localhost:2382,localhost:2383 put a 1, and stop the leader with docker compose kill
x-granary: &granary
  build:
    context: .
    dockerfile: silo-config/container/Dockerfile
  environment:
    GRANARY_POSTGRES: Host=postgres;Database=granary;Username=granary;Password=granary
  stop_grace_period: 15s
  restart: on-failure
  depends_on:
    - postgres
    - jaeger
  profiles:
    - postgres

x-member: &member
  build:
    context: .
    dockerfile: silo-config/container/Dockerfile
  environment:
    ETCD_INITIAL_CLUSTER: member-1=http://member-1:2380,member-2=http://member-2:2380,member-3=http://member-3:2380
    GRANARY_STORE_PORTS: 12379-12383
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_ENABLE_DISTRIBUTED_TRACING: "true"
    ETCD_DISTRIBUTED_TRACING_ADDRESS: jaeger:4317
    ETCD_DISTRIBUTED_TRACING_SAMPLING_RATE: "1000000"
  stop_grace_period: 15s
  restart: on-failure
  depends_on:
    - jaeger

services:
  member-1:
    <<: *member
    command:
      - --name=member-1
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2379
      - --initial-advertise-peer-urls=http://member-1:2380
    ports:
      - "127.0.0.1:2379:2379"
      - "127.0.0.1:12379-12383:12379-12383"
    volumes:
      - member-1:/data

  member-2:
    <<: *member
    command:
      - --name=member-2
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2389
      - --initial-advertise-peer-urls=http://member-2:2380
      - --store-port-offset=10
    ports:
      - "127.0.0.1:2389:2379"
      - "127.0.0.1:12389-12393:12389-12393"
    volumes:
      - member-2:/data

  member-3:
    <<: *member
    command:
      - --name=member-3
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2399
      - --initial-advertise-peer-urls=http://member-3:2380
      - --store-port-offset=20
    ports:
      - "127.0.0.1:2399:2379"
      - "127.0.0.1:12399-12403:12399-12403"
    volumes:
      - member-3:/data

  # Declares a named store, and exits. Copy it for another store.
  team-a:
    build:
      context: .
      dockerfile: silo-config/container/Dockerfile
    command:
      - store
      - create
      - team-a
      - --or-set
      - --port=12379
      - --replicas=3
      - --retry-for=5m
      - --endpoints=member-1:2379,member-2:2379,member-3:2379
    healthcheck:
      disable: true
    depends_on:
      - member-1
      - member-2
      - member-3

  granary:
    build:
      context: .
      dockerfile: silo-config/container/Dockerfile
    command:
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2379
      - --enable-distributed-tracing
      - --distributed-tracing-address=jaeger:4317
      - --distributed-tracing-sampling-rate=1000000
    ports:
      - "127.0.0.1:2379:2379"
    volumes:
      - data:/data
    stop_grace_period: 15s
    restart: on-failure
    depends_on:
      - jaeger
    profiles:
      - single

  postgres:
    image: postgres:17
    environment:
      POSTGRES_DB: granary
      POSTGRES_USER: granary
      POSTGRES_PASSWORD: granary
    volumes:
      - database:/var/lib/postgresql/data
    profiles:
      - postgres

  granary-1:
    <<: *granary
    command:
      - --engine=postgres
      - --name=granary-1
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2381
      - --listen-peer-urls=https://0.0.0.0:2380
      - --initial-advertise-peer-urls=https://granary-1:2380
      - --peer-auto-tls
      - --enable-distributed-tracing
      - --distributed-tracing-address=jaeger:4317
      - --distributed-tracing-sampling-rate=1000000
    ports:
      - "127.0.0.1:2381:2379"
    volumes:
      - data-1:/data

  granary-2:
    <<: *granary
    command:
      - --engine=postgres
      - --name=granary-2
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2382
      - --listen-peer-urls=https://0.0.0.0:2380
      - --initial-advertise-peer-urls=https://granary-2:2380
      - --peer-auto-tls
      - --enable-distributed-tracing
      - --distributed-tracing-address=jaeger:4317
      - --distributed-tracing-sampling-rate=1000000
    ports:
      - "127.0.0.1:2382:2379"
    volumes:
      - data-2:/data

  granary-3:
    <<: *granary
    command:
      - --engine=postgres
      - --name=granary-3
      - --data-dir=/data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://localhost:2383
      - --listen-peer-urls=https://0.0.0.0:2380
      - --initial-advertise-peer-urls=https://granary-3:2380
      - --peer-auto-tls
      - --enable-distributed-tracing
      - --distributed-tracing-address=jaeger:4317
      - --distributed-tracing-sampling-rate=1000000
    ports:
      - "127.0.0.1:2383:2379"
    volumes:
      - data-3:/data

  jaeger:
    image: jaegertracing/jaeger:2.19.0
    ports:
      - "127.0.0.1:16686:16686"

  prometheus:
    image: prom/prometheus:v3.5.0
    volumes:
      - ./silo-config/telemetry/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./silo-config/telemetry/alerts.yml:/etc/prometheus/alerts.yml:ro
      - metrics:/prometheus
    ports:
      - "127.0.0.1:9090:9090"

  grafana:
    image: grafana/grafana:12.3.1
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/granary.json
    volumes:
      - ./silo-config/telemetry/grafana/datasources.yml:/etc/grafana/provisioning/datasources/granary.yml:ro
      - ./silo-config/telemetry/grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/granary.yml:ro
      - ./silo-config/telemetry/grafana/granary.json:/var/lib/grafana/dashboards/granary.json:ro
    ports:
      - "127.0.0.1:3000:3000"
    depends_on:
      - prometheus

volumes:
  data:
  data-1:
  data-2:
  data-3:
  database:
  member-1:
  member-2:
  member-3:
  metrics:
