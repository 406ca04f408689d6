#!/usr/bin/env bash
# Decommissions the last brokers of a StatefulSet one by one, and then deletes their pods.
#   scale-down.sh NAME COUNT [KUBECTL OPTION...]
# COUNT is the number of brokers that remain, at least 3.  It is safe to run the script again.
# Example: scale-down.sh walrus 3 --namespace streaming
set -euo pipefail

if [[ ! ${2:-} =~ ^[1-9][0-9]*$ ]]; then
    sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "$0"
    [[ ${1:-} == --help ]] && exit 0
    exit 2
fi
name=$1 count=$2
kubectl=(kubectl "${@:3}")
cli=("${kubectl[@]}" exec "$name-0" --container walrus -- walrus-cli)

replicas=$("${kubectl[@]}" get "statefulset/$name" --output 'jsonpath={.spec.replicas}')
if ((count > replicas)); then
    echo "scale-down.sh: $name has only $replicas pods; to add brokers, use kubectl scale" >&2
    exit 2
fi
if ((count < 3)); then
    echo "scale-down.sh: fewer than three brokers tolerate no failure; nothing was changed" >&2
    exit 2
fi
# This also finds the brokers whose pods were deleted without a decommission.
leaving=$("${cli[@]}" cluster brokers | awk -v name="$name" -v count="$count" '
    $2 != "removed" && match($0, " " name "-[0-9]+[.]" name ":6000") {
        ordinal = substr($0, RSTART + length(name) + 2) + 0
        if (ordinal >= count) print ordinal, $1
    }' | sort -rn)
while read -r ordinal id; do
    [[ -n $id ]] || continue
    echo "Decommissioning broker $id of pod $name-$ordinal"
    "${cli[@]}" --yes --timeout 24h cluster decommission "$id" </dev/null
done <<<"$leaving"
"${kubectl[@]}" scale "statefulset/$name" --replicas "$count"
echo "In your Helm values or your manifest, now set $count brokers, and at most as many seeds."
