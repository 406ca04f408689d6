#!/usr/bin/env bash
# Types the commands of walrus/docs/operations/production-walkthrough.md on five fresh
# Debian 12 systems, which boot in a network of their own.
#
#   scripts/deploy/machines.sh PACKAGES NEWER
#
# Both are directories that scripts/package.sh filled, of two commits.  Needs root, debootstrap and
# systemd-container.  The bare system is kept in build/machines.
set -euo pipefail
if [ $# != 2 ]; then
    sed -n '2,/^set -e/s/^# \{0,1\}//p' "$0" >&2
    exit 2
fi
root=$(realpath "$(dirname "$0")/../..")
work=$root/build/machines
bare=$work/bare
desk=9

# The machines reach no mirror, so what the package depends on waits in apt's cache.
prepare() {
    mkdir -p "$work"
    [ -e "$bare/usr/bin/apt-get" ] || debootstrap --variant=minbase bookworm "$bare"
    cp /etc/hosts "$bare/etc/"
    chroot "$bare" apt-get update
    chroot "$bare" apt-get install -y --no-install-recommends \
        systemd-sysv dbus openssh-server openssl curl kcat
    cp "$1"/walrusd_*.deb "$bare/walrusd.deb"
    chroot "$bare" apt-get install -y --download-only /walrusd.deb
    echo '127.0.0.1 localhost' >"$bare/etc/hosts"
    local ssh=$bare/root/.ssh
    mkdir -p "$ssh"
    [ -e "$ssh/id_ed25519" ] || chroot "$bare" ssh-keygen -t ed25519 -N '' -f /root/.ssh/id_ed25519
    cp "$ssh/id_ed25519.pub" "$ssh/authorized_keys"
    echo "10.0.0.* $(cat "$bare/etc/ssh/ssh_host_ed25519_key.pub")" >"$ssh/known_hosts"
}

boot() { # NUMBER
    rm -rf "${work:?}/$1"
    cp -a "$bare" "$work/$1"
    ip netns add "m$1"
    ip link add "m$1" master lan up type veth peer name eth0 netns "m$1"
    ip -n "m$1" address add "10.0.0.$1/24" dev eth0
    ip -n "m$1" link set eth0 up
    (
        # Each systemd tells its services by control groups, so each needs one below ours.
        for tree in $(findmnt -no TARGET -t cgroup2) $(findmnt -no TARGET -O name=systemd); do
            group=$tree$(sed -n 's/^0:://p' /proc/1/cgroup)/walrus-m$1
            mkdir -p "$group" && echo 0 >"$group/cgroup.procs"
        done
        exec systemd-nspawn -D "$work/$1" --boot --register=no --keep-unit --link-journal=no \
            --machine "m$1" --network-namespace-path="/run/netns/m$1"
    ) >"$work/$1.log" 2>&1 &
}

on() { chroot "$bare" ssh -o ConnectionAttempts=60 "10.0.0.$1" "${@:2}"; }

if [ $$ != 1 ]; then
    DEBIAN_FRONTEND=noninteractive prepare "$1" >/dev/null
    exec unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$@"
fi
mount -t tmpfs none /run
ip link add lan up type bridge
ip address add 10.0.0.254/24 dev lan
for n in 1 2 3 4 $desk; do boot "$n"; done
for n in 1 2 3 4 $desk; do on "$n" true; done

cp -r "$1" "$work/$desk/root/packages"
cp -r "$2" "$work/$desk/root/newer"
awk '/^```/ { typed = /^```bash/; next } typed' \
    "$root/walrus/docs/operations/production-walkthrough.md" \
    >"$work/$desk/root/page.sh"
if ! on $desk timeout 600 bash -euxo pipefail page.sh </dev/null | tee "$work/said"; then
    for n in 1 2 3 4; do on "$n" journalctl -u walrusd -n 15; done
    exit 1
fi

set -x
[ "$(grep -xE '[0-9]+' "$work/said" | xargs)" = '1000 2000 1000' ]
awk '$1 != NR { exit 1 }' "$work/$desk/root/before.txt"
newer=$(dpkg-deb --field "$2"/walrusd_*.deb Version)
for n in 1 2 3; do
    on $desk curl -sf --cacert clients-ca.pem --cert admin.pem --key admin.key \
        "https://10.0.0.$n:9090/v1/version" | grep "${newer##*.}"
done
on 1 systemd-analyze security --threshold=19 walrusd | tail -n 1
on 4 'DEBIAN_FRONTEND=noninteractive apt-get purge -y walrusd && ls /var/lib/walrus/node_4'
echo 'machines.sh: every line did what the page says'
