# Replicas without disks, on one host: docker compose --file deploy/compose.replicas.yaml up
# Two coordinators, and two replicas of an application with its sidecar, keep their journals in PostgreSQL. Each places an
# order a second. Orders go on after: docker compose --file deploy/compose.replicas.yaml kill coordinator-a orders-a
#
# This is for trying it out: PostgreSQL has no standby and a known password, and all containers can read all keys.
name: nemcon-replicas

x-container: &container
  image: nemcon
  depends_on:
    certificates: { condition: service_completed_successfully }
    postgres: { condition: service_healthy }
  read_only: true
  tmpfs: ["/data:uid=1000,gid=1000"]
  volumes: ["certs:/tls:ro"]
  restart: unless-stopped
  stop_grace_period: 15s

x-coordinator: &coordinator
  <<: *container
  environment:
    NEMCON_JOURNAL: postgres://postgres:example@postgres:5432/journal?sslmode=disable
    NEMCON_DIRECTORY: /data/journal
    NEMCON_TLS_CERTIFICATE: /tls/certs/coordinator.pem
    NEMCON_TLS_KEY: /tls/certs/coordinator.key
    NEMCON_TLS_AUTHORITY: /tls/certs/authority.pem
    XDG_CACHE_HOME: /data/cache
  healthcheck: { test: [CMD, node, /opt/nemcon/node_modules/nemcon/deploy/ready.cjs, "7410"], interval: 5s }

x-participant: &participant
  <<: *container
  environment:
    NEMCON_NODE: orders
    NEMCON_DATABASE: postgres://postgres:example@postgres:5432/orders?sslmode=disable
    NEMCON_JOURNAL: database
    NEMCON_DIRECTORY: /data/journal
    NEMCON_COORDINATORS: coordinator-a:7410,coordinator-b:7410
    NEMCON_TLS_CERTIFICATE: /tls/certs/orders.pem
    NEMCON_TLS_KEY: /tls/certs/orders.key
    NEMCON_TLS_AUTHORITY: /tls/certs/authority.pem
    XDG_CACHE_HOME: /data/cache
  healthcheck: { test: [CMD, node, /opt/nemcon/node_modules/nemcon/deploy/ready.cjs, "7420"], interval: 5s }

services:
  postgres:
    image: postgres:18
    command: [postgres, -c, max_prepared_transactions=1024]
    environment: { POSTGRES_PASSWORD: example }
    volumes:
      - postgres:/var/lib/postgresql
      - ./replicas.sql:/docker-entrypoint-initdb.d/replicas.sql:ro
    # Over TCP, since the server that runs replicas.sql listens on its socket only.
    healthcheck: { test: [CMD, pg_isready, --host, 127.0.0.1], interval: 2s, retries: 30 }

  certificates:
    image: nemcon
    build: { context: .., dockerfile: deploy/Dockerfile }
    command:
      - certificates
      - --directory=/data/certs
      - --coordinators=coordinator@coordinator-a@coordinator-b
      - --participants=orders
    # At /data, a new volume belongs to the image's user.
    volumes: ["certs:/data"]

  coordinator-a:
    <<: *coordinator
    command: [coordinator, --listen, "0.0.0.0:7410", --address, "coordinator-a:7410"]
  coordinator-b:
    <<: *coordinator
    command: [coordinator, --listen, "0.0.0.0:7410", --address, "coordinator-b:7410"]

  orders-a:
    <<: *participant
    command:
      [
        sidecar,
        --listen,
        "0.0.0.0:7420",
        --address,
        "orders-a:7420",
        --,
        node,
        /opt/nemcon/node_modules/nemcon/deploy/orders.mjs,
      ]
  orders-b:
    <<: *participant
    command:
      [
        sidecar,
        --listen,
        "0.0.0.0:7420",
        --address,
        "orders-b:7420",
        --,
        node,
        /opt/nemcon/node_modules/nemcon/deploy/orders.mjs,
      ]

volumes:
  certs:
  postgres:
