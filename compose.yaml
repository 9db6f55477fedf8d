# The shop on three control-plane nodes and PostgreSQL, at http://127.0.0.1:8080 and :8081. See docs/start/install.md.

x-apus: &apus
  image: apus
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 35s

x-node: &node
  <<: *apus
  environment:
    ETCD_DATA_DIR: /var/lib/apus/control-plane
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: node-1=http://node-1:2380,node-2=http://node-2:2380,node-3=http://node-3:2380
    ETCD_AUTO_COMPACTION_RETENTION: "1"
  healthcheck:
    test: [CMD, apus, ctl, endpoint, health]

x-settings: &settings
  APUS_ENDPOINTS: http://node-1:2379,http://node-2:2379,http://node-3:2379
  DATABASE_URL: postgres://shop:${POSTGRES_PASSWORD:?put one into .env}@postgres/shop
  SHOP_KEYS: /var/lib/apus-keys
  APUS_METRICS_TOKEN: ${APUS_METRICS_TOKEN:-}
  SHOP_INTERNAL_PORT: "9000"

x-shop: &shop
  <<: *apus
  volumes: ["keys:/var/lib/apus-keys"]
  depends_on:
    node-1: {condition: service_healthy}
    node-2: {condition: service_healthy}
    node-3: {condition: service_healthy}
    postgres: {condition: service_healthy}

services:
  node-1:
    <<: *node
    command: apus server --name node-1 --advertise-client-urls http://node-1:2379 --initial-advertise-peer-urls http://node-1:2380
    volumes: ["node-1:/var/lib/apus"]
  node-2:
    <<: *node
    command: apus server --name node-2 --advertise-client-urls http://node-2:2379 --initial-advertise-peer-urls http://node-2:2380
    volumes: ["node-2:/var/lib/apus"]
  node-3:
    <<: *node
    command: apus server --name node-3 --advertise-client-urls http://node-3:2379 --initial-advertise-peer-urls http://node-3:2380
    volumes: ["node-3:/var/lib/apus"]

  postgres:
    image: docker.io/library/postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?put one into .env}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      # Check over TCP, because a temporary server listens on the Unix socket while the database is being created.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=shop]
      interval: 2s
      start_period: 60s

  user:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: user, APUS_INTERNAL_HOST: user}
  auth:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: auth, APUS_INTERNAL_HOST: auth}
  owner:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: "cart,inventory,payment,order", APUS_INTERNAL_HOST: owner}
  mail:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: mail, APUS_INTERNAL_HOST: mail}
    volumes: ["mail:/var/lib/apus"]
  dashboard:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: dashboard, APUS_INTERNAL_HOST: dashboard}

  gateway-1:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: gateway, SHOP_NUMBER: "1"}
    ports: ["127.0.0.1:8080:8080"]
  gateway-2:
    <<: *shop
    environment: {<<: *settings, APUS_COMPONENTS: gateway, SHOP_NUMBER: "2"}
    ports: ["127.0.0.1:8081:8080"]

volumes:
  keys:
  mail:
  node-1:
  node-2:
  node-3:
  postgres:
