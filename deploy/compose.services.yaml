# Two enlisted services, and two processes of nemcon that take over from each other (docs/operate/production.md):
#
#   docker compose --file deploy/compose.services.yaml up --detach --wait
#   curl --request POST http://127.0.0.1:3000/orders/order-1/2
#   docker compose --file deploy/compose.services.yaml kill nemcon-a
#   curl --request POST http://127.0.0.1:3000/orders/order-2/1
#
# This is for trying it out: PostgreSQL has no standby and a known password, and the order service can read all keys.
name: nemcon-services

x-container: &container
  image: nemcon
  depends_on:
    certificates: { condition: service_completed_successfully }
    postgres: { condition: service_healthy }
  read_only: true
  tmpfs: ["/data:uid=1000,gid=1000"]
  restart: unless-stopped
  stop_grace_period: 15s

x-nemcon: &nemcon
  <<: *container
  command:
    - serve
    - orders=postgres://postgres@postgres:5432/orders?sslmode=disable
    - stock=postgres://postgres@postgres:5432/stock?sslmode=disable
    - --journal=postgres://postgres@postgres:5432/journal?sslmode=disable
    - --listen=0.0.0.0:7410
    - --directory=/data/journals
  volumes: ["certs:/tls:ro"]
  healthcheck:
    { test: [CMD, node, /opt/nemcon/node_modules/nemcon/deploy/ready.cjs, "7410"], interval: 5s, start_period: 1m }

x-service: &service
  <<: *container
  healthcheck:
    test: [CMD, node, --eval, "fetch('http://127.0.0.1:3000/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 5s
    start_period: 1m

x-variables: &variables
  PGPASSWORD: example
  # These stand for --tls, so that the health check and `docker compose exec nemcon-b nemcon members` find the files too.
  NEMCON_TLS_CERTIFICATE: /tls/certs/serve.pem
  NEMCON_TLS_KEY: /tls/certs/serve.key
  NEMCON_TLS_AUTHORITY: /tls/certs/authority.pem
  XDG_CACHE_HOME: /data/cache

services:
  postgres:
    image: postgres:18
    command: [postgres, -c, max_prepared_transactions=1024]
    environment: { POSTGRES_PASSWORD: example }
    volumes:
      - postgres:/var/lib/postgresql
      - ./services.sql:/docker-entrypoint-initdb.d/services.sql:ro
    # Over TCP, since the server that runs services.sql listens on its socket only.
    healthcheck: { test: [CMD, pg_isready, --host, 127.0.0.1], interval: 2s, retries: 30 }

  certificates:
    image: nemcon
    build: { context: .., dockerfile: deploy/Dockerfile }
    command:
      - certificates
      - --directory=/data/certs
      - --serve=orders,stock
      - --hosts=nemcon-a,nemcon-b
      - --callers=shop
    # At /data, a new volume belongs to the image's user.
    volumes: ["certs:/data"]

  nemcon-a:
    <<: *nemcon
    environment: { <<: *variables, NEMCON_ADDRESS: "nemcon-a:7410" }
  nemcon-b:
    <<: *nemcon
    environment: { <<: *variables, NEMCON_ADDRESS: "nemcon-b:7410" }

  stock:
    <<: *service
    entrypoint: [node, /opt/nemcon/node_modules/nemcon/deploy/stock-service.mjs]
    environment:
      DATABASE_URL: postgres://postgres:example@postgres:5432/stock
      LISTEN: 0.0.0.0:3000

  orders:
    <<: *service
    depends_on:
      nemcon-a: { condition: service_healthy }
      nemcon-b: { condition: service_healthy }
      stock: { condition: service_healthy }
    entrypoint: [node, /opt/nemcon/node_modules/nemcon/deploy/order-service.mjs]
    environment:
      DATABASE_URL: postgres://postgres:example@postgres:5432/orders
      LISTEN: 0.0.0.0:3000
      STOCK_URL: http://stock:3000
      NEMCON_COORDINATORS: nemcon-a:7410,nemcon-b:7410
      NEMCON_TLS_CERTIFICATE: /tls/certs/shop.pem
      NEMCON_TLS_KEY: /tls/certs/shop.key
      NEMCON_TLS_AUTHORITY: /tls/certs/authority.pem
    volumes: ["certs:/tls:ro"]
    ports: ["127.0.0.1:3000:3000"]

volumes:
  certs:
  postgres:
