# Three brokers on this host.  The cluster stays available if any one of them fails.
#   docker compose -f scripts/deploy/container/compose-cluster.yaml up -d
#   kcat -L -b 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094
# Other services use walrus-1:19092,walrus-2:19092,walrus-3:19092.  If you require TLS or
# authentication, also change the protocol in WALRUS_KAFKA_LISTENERS.
x-node: &node
  image: walrus:0.6.0
  build:
    context: ../../..
    dockerfile: scripts/deploy/container/Containerfile
  command: ["--seeds=walrus-1:6000,walrus-2:6000,walrus-3:6000"]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: {nofile: 1048576}
  stop_grace_period: 1m
  restart: unless-stopped
  depends_on: {cluster-secret: {condition: service_completed_successfully}}

x-environment: &environment
  WALRUS_ADMIN_HOST: 0.0.0.0
  WALRUS_CLIENT_HOST: 0.0.0.0
  WALRUS_CLUSTER_SECRET_FILE: /etc/walrus/cluster/secret
  WALRUS_KAFKA_HOST: 0.0.0.0
  WALRUS_KAFKA_ADVERTISE_HOST: 127.0.0.1
  WALRUS_RAFT_HOST: 0.0.0.0

services:
  # It creates the secret with which the brokers authenticate each other, and then exits.
  cluster-secret:
    <<: *node
    entrypoint: [sh, -c]
    command: ["umask 077; test -s secret || head -c 32 /dev/urandom | base64 >secret"]
    working_dir: /var/lib/walrus
    restart: "no"
    depends_on: {}
    volumes: ["secret:/var/lib/walrus"]

  walrus-1:
    <<: *node
    hostname: walrus-1
    environment:
      <<: *environment
      WALRUS_KAFKA_PORT: 9092
      WALRUS_KAFKA_LISTENERS: services=PLAINTEXT://0.0.0.0:19092=walrus-1:19092
      WALRUS_RAFT_ADVERTISE_HOST: walrus-1
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9190:9090"]
    volumes: ["data-1:/var/lib/walrus", "secret:/etc/walrus/cluster:ro"]

  walrus-2:
    <<: *node
    hostname: walrus-2
    environment:
      <<: *environment
      WALRUS_KAFKA_PORT: 9093
      WALRUS_KAFKA_LISTENERS: services=PLAINTEXT://0.0.0.0:19092=walrus-2:19092
      WALRUS_RAFT_ADVERTISE_HOST: walrus-2
    ports: ["127.0.0.1:9093:9093", "127.0.0.1:9191:9090"]
    volumes: ["data-2:/var/lib/walrus", "secret:/etc/walrus/cluster:ro"]

  walrus-3:
    <<: *node
    hostname: walrus-3
    environment:
      <<: *environment
      WALRUS_KAFKA_PORT: 9094
      WALRUS_KAFKA_LISTENERS: services=PLAINTEXT://0.0.0.0:19092=walrus-3:19092
      WALRUS_RAFT_ADVERTISE_HOST: walrus-3
    ports: ["127.0.0.1:9094:9094", "127.0.0.1:9192:9090"]
    volumes: ["data-3:/var/lib/walrus", "secret:/etc/walrus/cluster:ro"]

volumes:
  data-1: {}
  data-2: {}
  data-3: {}
  secret: {}
