# One broker for clients on this host:
#   docker compose -f scripts/deploy/container/compose.yaml up -d
services:
  walrus:
    image: walrus:0.5.0
    build:
      context: ../../..
      dockerfile: scripts/deploy/container/Containerfile
    environment:
      # These are addresses inside the container.  `ports` decides which clients can connect.
      WALRUS_ADMIN_HOST: 0.0.0.0
      WALRUS_ADMIN_ALLOWED_HOSTS: walrus  # The name that other containers use.
      WALRUS_CLIENT_HOST: 0.0.0.0
      WALRUS_KAFKA_HOST: 0.0.0.0
      # The address that Kafka clients use to reach the broker.
      WALRUS_KAFKA_ADVERTISE_HOST: 127.0.0.1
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
