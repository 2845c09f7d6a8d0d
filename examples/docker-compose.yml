# Three members, each a container, and the proxy in front of them:
#
#   docker compose -f examples/docker-compose.yml up --build
#   etcdctl --endpoints=127.0.0.1:23790 member list
#
# Let your application depend on the proxy with `condition: service_healthy`. Revisions older than an hour are compacted.
# Settings come from the environment, as is usual for containers; the flags of examples/Procfile do as well.
# tests/examples/compose_test.py starts what this file says, without Docker.
services:
  etcd1:
    image: gatehouse
    build: {context: .., dockerfile: examples/Dockerfile}
    command: gatehouse-member
    restart: unless-stopped
    healthcheck: &health
      test: [CMD, gatehousectl, endpoint, health]  # not CMD-SHELL: the image has no shell
      interval: 10s
      timeout: 10s
      retries: 3
      start_period: 1m
    volumes: ["etcd1:/var/lib/etcd"]
    environment:
      ETCD_NAME: etcd1
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd1:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd1:2380
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_INITIAL_CLUSTER_STATE: new
      ETCD_INITIAL_CLUSTER_TOKEN: etcd-cluster
      ETCD_AUTOPILOT: "true"
      ETCD_AUTO_COMPACTION_MODE: periodic
      ETCD_AUTO_COMPACTION_RETENTION: 1h
  etcd2:
    image: gatehouse
    command: gatehouse-member
    restart: unless-stopped
    healthcheck: *health
    volumes: ["etcd2:/var/lib/etcd"]
    environment:
      ETCD_NAME: etcd2
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd2:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd2:2380
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_INITIAL_CLUSTER_STATE: new
      ETCD_INITIAL_CLUSTER_TOKEN: etcd-cluster
      ETCD_AUTOPILOT: "true"
      ETCD_AUTO_COMPACTION_MODE: periodic
      ETCD_AUTO_COMPACTION_RETENTION: 1h
  etcd3:
    image: gatehouse
    command: gatehouse-member
    restart: unless-stopped
    healthcheck: *health
    volumes: ["etcd3:/var/lib/etcd"]
    environment:
      ETCD_NAME: etcd3
      ETCD_DATA_DIR: /var/lib/etcd
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://etcd3:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://etcd3:2380
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_INITIAL_CLUSTER_STATE: new
      ETCD_INITIAL_CLUSTER_TOKEN: etcd-cluster
      ETCD_AUTOPILOT: "true"
      ETCD_AUTO_COMPACTION_MODE: periodic
      ETCD_AUTO_COMPACTION_RETENTION: 1h
  proxy:
    image: gatehouse
    command: gatehouse-proxy grpc-proxy start --endpoints=etcd1:2379,etcd2:2379,etcd3:2379 --listen-addr=0.0.0.0:23790 --advertise-client-url=127.0.0.1:23790
    restart: unless-stopped
    healthcheck:
      <<: *health
      test: [CMD, gatehousectl, "--endpoints=127.0.0.1:23790", endpoint, health]
    depends_on: [etcd1, etcd2, etcd3]  # not service_healthy: the proxy must also start while a member is down
    ports: ["127.0.0.1:23790:23790"]  # local only: this cluster has no authentication

volumes: {etcd1: {}, etcd2: {}, etcd3: {}}
