#!/usr/bin/env bash
# Follows the documented commands in a clean Debian system, as a user with sudo.  It tests the last
# commit.  Run it as root, with debootstrap installed.
#   clean_root.sh [OPTION...] STEP... [-- COMMAND...]
#     --suite NAME    a Debian release (default: forky).  Only the step archive works on a release
#                     without GCC 16, such as bookworm.
#     --root DIR      the system's directory (default: build/roots/SUITE).  An existing system is
#                     reused with its packages and builds, so delete it for a clean run.
#     --tarball       unpack a source tarball instead of cloning
#     --unoptimized   compile with -O0, which is faster but useless for check and compare
#     -- COMMAND...   after the steps, run this command in the source directory
# Steps:
#     quickstart      the README's build commands, then a produce and a consume
#     embed           a CMake project that fetches the engine from a git URL (needs a clone)
#     recipe          the setup and build commands of the CI gate's recipe
#     packages        builds and installs the Debian packages
#     archive         runs the archive of build/packages: three brokers, a benchmark and a power
#                     cut.  Use a new --root, which has none of the project's libraries.
#     aarch64         cross-compiles, and runs the engine's tests and a broker under QEMU.  Use a
#                     new --root, because the libraries of the two architectures conflict.
#     check, compare  scripts/check.sh and scripts/compare.sh
# Examples:
#   sudo scripts/clean_root.sh quickstart embed check
#   sudo scripts/clean_root.sh --tarball --unoptimized quickstart packages
set -euo pipefail
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")

die() {
    echo "clean_root.sh: $1" >&2
    exit "${2:-1}"
}

suite=forky
root=
origin=clone
compiler_flags=
steps=()
while [[ $# -gt 0 ]]; do
    case $1 in
        --suite) suite=${2:?"--suite needs a name"} && shift ;;
        --root) root=${2:?"--root needs a directory"} && shift ;;
        --tarball) origin=tarball ;;
        --unoptimized) compiler_flags="-O0 -g0" ;;
        quickstart | embed | recipe | packages | archive | aarch64 | check | compare)
            steps+=("$1")
            ;;
        --) shift && break ;;
        --help)
            sed -n '2,/^set /{/^set /d;s/^# \?//;p}' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        *) die "unknown option or step '$1' (see --help)" 2 ;;
    esac
    shift
done
[[ ${#steps[@]} -gt 0 || $# -gt 0 ]] || die "name a step, such as quickstart (see --help)" 2
[[ $EUID -eq 0 ]] || die "debootstrap and chroot require root; run this script with sudo"
root=$(realpath -m "${root:-$repository/build/roots/$suite}")
source=/home/builder/$origin
marker=$root/etc/walrus-clean-root

# Runs a command as root.  Its mounts and processes end with it.
enter() {
    # shellcheck disable=SC2016  # The inner shell expands the arguments.
    unshare --mount --pid --fork --kill-child sh -ec '
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount --rbind /dev "$0/dev"
        mount --rbind /sys "$0/sys"
        exec chroot "$0" "$@"' "$root" \
        /usr/bin/env -i PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 "$@"
}

as_user() {
    enter runuser -u builder -- env -C "$source" PATH=/usr/local/bin:/usr/bin \
        ${compiler_flags:+CXX=/usr/local/bin/unoptimized-c++} "$@"
}

create_system() {
    command -v debootstrap >/dev/null || die "debootstrap is missing; install it with apt-get"
    [[ -z $(ls -A "$root" 2>/dev/null) ]] ||
        die "$root is not empty and is not a system of this script; choose another --root"
    echo "clean_root.sh: installing $suite into $root"
    mkdir -p "$root"
    # All releases share the script of sid, and an older debootstrap does not know the newer names.
    debootstrap --variant=minbase --include=sudo "$suite" "$root" "" sid >/dev/null ||
        die "debootstrap failed; read $root/debootstrap/debootstrap.log, then delete $root"
    echo "$suite" >"$marker"
}

configure_system() {
    cp /etc/hosts /etc/resolv.conf "$root/etc/"
    # Behind a TLS proxy, Maven and Cargo need the certificate authorities that the host has added.
    if [[ -d /usr/local/share/ca-certificates ]]; then
        cp -r /usr/local/share/ca-certificates "$root/usr/local/share/"
    fi
    grep -q ^builder: "$root/etc/passwd" || enter useradd --create-home builder
    echo 'builder ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/builder"
    # The system shares the host's network, so packages must not start their services.
    printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
    printf '#!/bin/sh\nexec c++ "$@" %s\n' "$compiler_flags" >"$root/usr/local/bin/unoptimized-c++"
    touch -r "$marker" "$root/usr/local/bin/unoptimized-c++" # ccache compares this time.
    chmod +x "$root/usr/sbin/policy-rc.d" "$root/usr/local/bin/unoptimized-c++"
}

copy_source() {
    mkdir -p "$root$source"
    chown -R 0:0 "$root$source"
    if [[ $origin == tarball ]]; then
        git -C "$repository" archive HEAD | tar -x -C "$root$source"
    else
        git init -q "$root$source"
        git -C "$root$source" fetch -q --update-shallow "$repository" HEAD
        git -C "$root$source" checkout -q --force --detach FETCH_HEAD
    fi
    enter chown -R builder: "$source"
}

# Prints the first block of shell commands under a heading of a page.
commands_under() { # PAGE HEADING
    awk -v heading="$2" '$0 == heading { found = 1 } inside && /^```/ { exit }
        inside { print } found && /^```sh/ { inside = 1 }
        END { exit !inside }' "$root$source/$1" || die "$1 has no commands under '$2'"
}

# Prints commands that send a record through the walrusd on PATH.
round_trip() {
    cat <<'END'
coproc walrusd --ephemeral
read -r _ _ _ kafka _ <&"${COPROC[0]}"
echo hello | walrus-cli --kafka "${kafka#*=}" produce greetings
walrus-cli --kafka "${kafka#*=}" consume greetings -e | grep -x hello
kill %1 && wait
END
}

commands_of() {
    case $1 in
        quickstart) commands_under README.md '## Quickstart' && round_trip ;;
        embed)
            echo "scripts/setup.sh --minimal
                cmake -G Ninja -S walrus/testing/consumer -B build/embed -DWALRUS_URL=file://$source
                cmake --build build/embed
                build/embed/consumer \"\$(mktemp -d)\""
            ;;
        recipe)
            sed -n '/^  before_script:/,/^  script:/p' "$root$source/.gitlab-ci.yml" |
                grep -oP '^    - \K(scripts/setup|cmake ).*'
            ;;
        packages)
            commands_under walrus/docs/operations/install.md '## Build the packages'
            echo 'sudo apt-get install -y --no-install-recommends ./build/packages/*.deb'
            echo 'cd / && walrus-harness list' && round_trip
            ;;
        archive)
            cp "$repository"/build/packages/walrus-*-linux-*.tar.gz "$root/tmp/walrus.tar.gz" ||
                die "there is no archive; run scripts/package.sh --only archive"
            echo scripts/deploy/test_archive.sh /tmp/walrus.tar.gz
            ;;
        aarch64) echo scripts/deploy/test_aarch64.sh "${compiler_flags:+--unoptimized}" ;;
        *) echo "scripts/$1.sh" ;;
    esac
}

[[ -f $marker ]] || create_system
[[ $(<"$marker") == "$suite" ]] || die "$root holds $(<"$marker"), not $suite; use another --root"
configure_system
copy_source
for step in "${steps[@]}"; do
    echo "clean_root.sh: step $step (at $SECONDS s)"
    commands=$(commands_of "$step")
    as_user bash -exo pipefail -c "$commands" || die "the step $step failed on $suite"
done
[[ $# -eq 0 ]] || as_user "$@"
echo "clean_root.sh: passed on $suite, from a $origin, in $SECONDS s"
