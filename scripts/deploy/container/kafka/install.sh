#!/bin/sh
# install.sh OWNER: adds the paths that Compose files expect of Kafka's images to this image.
set -eu
here=$(dirname "$0")

# A new named volume gets the owner of the directory over which it is mounted.
install -d -o "$1" -m 0775 /var/lib/kafka /var/lib/kafka/data /bitnami /bitnami/kafka \
    /bitnami/kafka/data /opt/kafka /opt/bitnami/kafka /tmp/kafka-logs /tmp/kraft-combined-logs \
    /etc/confluent/docker
install -d /opt/kafka/bin /opt/bitnami/kafka/bin /etc/kafka/docker
install -D -t /usr/libexec/walrus "$here/entrypoint" "$here/health" "$here/kafka-command"
for name in kafka-topics kafka-broker-api-versions kafka-cluster kafka-metadata-quorum \
    kafka-storage kafka-server-start; do
    for path in "/usr/bin/$name" "/usr/bin/$name.sh" "/opt/kafka/bin/$name.sh" \
        "/opt/bitnami/kafka/bin/$name.sh"; do
        ln -sf /usr/libexec/walrus/kafka-command "$path"
    done
done
for path in /usr/bin/cub /etc/kafka/docker/run /etc/confluent/docker/run; do
    ln -sf /usr/libexec/walrus/kafka-command "$path"
done
# Start scripts for Confluent's image edit these files to turn ZooKeeper off.
for name in bash-config configure ensure; do
    install -o "$1" -m 0664 /dev/null "/etc/confluent/docker/$name"
done
