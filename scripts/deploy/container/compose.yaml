# One broker.  Clients on this host use 127.0.0.1:9092, and other services use walrus:19092.
#   docker compose -f scripts/deploy/container/compose.yaml up -d
services:
  walrus:
    image: walrus:0.6.0
    build:
      context: ../../..
      dockerfile: scripts/deploy/container/Containerfile
    environment:
      # These are addresses inside the container.  `ports` decides which clients can connect.
      WALRUS_ADMIN_HOST: 0.0.0.0
      WALRUS_ADMIN_ALLOWED_HOSTS: walrus  # The name that other containers use.
      WALRUS_CLIENT_HOST: 0.0.0.0
      WALRUS_KAFKA_HOST: 0.0.0.0
      # The address that Kafka clients on this host use to reach the broker.
      WALRUS_KAFKA_ADVERTISE_HOST: 127.0.0.1
      # If you require TLS or authentication, also change the protocol of this listener.
      WALRUS_KAFKA_LISTENERS: services=PLAINTEXT://0.0.0.0:19092=walrus:19092
    ports:
      - 127.0.0.1:8080:8080
      - 127.0.0.1:9090:9090
      - 127.0.0.1:9092:9092
    volumes:
      - data:/var/lib/walrus
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits: {nofile: 1048576}
    stop_grace_period: 1m
    restart: unless-stopped

volumes:
  data: {}
