#!/usr/bin/env bash
# Prints the plain manifest.  After a change to the chart, run: render.sh >walrus.yaml
set -euo pipefail
cat <<'END'
# Three brokers without TLS or authentication.  render.sh generates this file from the Helm chart.
#   kubectl apply -f walrus.yaml && kubectl rollout status statefulset/walrus
# First build the image (../container/Containerfile).  Pods of all namespaces can connect to
# walrus-kafka.NAMESPACE.svc:9092.
END
helm template walrus "$(dirname "$0")/chart" | sed '1d; /^# Source: /d; /^$/d'
