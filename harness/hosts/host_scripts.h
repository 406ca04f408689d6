// The shell code that runs on a host.  This header is private to the module.
//
// It needs a POSIX shell, /proc and the usual small tools.  A run recognises its processes by the
// environment variable WALRUS_HARNESS_PROCESS, whose value starts with the run's random id.
#pragma once

#include <string_view>

namespace walrus::harness {

// The functions that every session of a run loads.  $id and $dir are set before them.
inline constexpr std::string_view kHostFunctions = R"sh(
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
table=walrus_harness_$id

report() { echo "walrus-harness-report: $*"; }

# Finds out how this user can run nft.  The file that records it makes the lease delete the table.
create_table() {
    command="nft"
    nft list tables >/dev/null 2>&1 || command="sudo -n nft"
    $command list tables >/dev/null && echo "$command" >"$dir/firewall" || return
    run_nft add table ip $table
}

run_nft() { read -r command <"$dir/firewall" && $command "$@"; }

# members [NUMBER]: prints the live processes of one program, or of the whole run.  Children and
# session members count too, because a program may overwrite its environment.
members() {
    seeds=$(
        [ -z "$1" ] || cat "$dir/$1.pid" 2>/dev/null
        grep -lsF "WALRUS_HARNESS_PROCESS=$id-${1:+$1.}" /proc/[0-9]*/environ | cut -d/ -f3
    )
    grep -asH '' /proc/[0-9]*/stat | awk -v seeds="$(echo $seeds)" '
        BEGIN { for (i = split(seeds, list); i > 0; i--) ours[list[i]] = 1 }
        {
            split($0, path, "/")
            sub(/.*\) /, "")
            state[path[3]] = $1; parent[path[3]] = $2; session[path[3]] = $4
        }
        END {
            do {
                grew = 0
                for (pid in state) {
                    if (pid in ours || !(parent[pid] in ours || session[pid] in ours)) continue
                    ours[pid] = grew = 1
                }
            } while (grew)
            for (pid in state) if (pid in ours && state[pid] != "Z") print pid
        }'
}

# kill_members [NUMBER]: kills those processes.  Fails if some of them remain.
kill_members() {
    tries=0
    while pids=$(members "$1") && [ -n "$pids" ]; do
        [ $((tries += 1)) -le 100 ] || return 1
        kill -KILL $pids 2>/dev/null
        [ $tries -le 2 ] || sleep 0.1
    done
}

# signal_program NUMBER SIGNAL: TERM and INT go to the main process only.
signal_program() {
    read -r pid <"$dir/$1.pid" || return
    case $2 in TERM | INT) kill "-$2" "$pid"; return ;; esac
    kill "-$2" "-$pid"
}

# signal_members NUMBER SIGNAL: also reaches processes that have left the program's process group.
signal_members() {
    pids=$(members "$1")
    [ -z "$pids" ] || kill "-$2" $pids 2>/dev/null || true
}

# thread_states NUMBER: prints the state of each thread.
thread_states() {
    for pid in $(members "$1"); do cat /proc/$pid/task/*/stat 2>/dev/null; done |
        sed 's/.*) \(.\).*/\1/' | tr -d '\n'
}

# Prints the TCP and UDP ports on which the run's processes listen, in hexadecimal.
listening_ports() {
    inodes=$(for pid in $(members); do ls -l /proc/$pid/fd 2>/dev/null; done |
        sed -n 's/.*socket:\[\([0-9]*\)\]$/\1/p')
    cat /proc/net/tcp /proc/net/tcp6 /proc/net/udp /proc/net/udp6 2>/dev/null |
        awk -v inodes="$(echo $inodes)" '
            BEGIN { for (i = split(inodes, list); i > 0; i--) ours[list[i]] = 1 }
            ($4 == "0A" || $4 == "07") && $10 in ours { sub(/.*:/, "", $2); print $2 }'
}

# supervise NUMBER: runs the command in the file NUMBER.sh, with its output on standard error.
supervise() {
    number=$1
    exec 3>&2 2>/dev/null
    WALRUS_HARNESS_PROCESS=$id-$number. setsid sh -c '
        echo $$ >"$0.pid"
        echo "walrus-harness-report: pid $$"
        exec </dev/null >&3 2>&3 3>&-
        . "$0.sh"' "$dir/$number"
    status=$?
    kill_members "$number"
    rm -f "$dir/$number.pid" "$dir/$number.sh"
    report "exit $status"
}

# hold_lease SECONDS: removes everything of the run when standard input ends or stays silent.
hold_lease() {
    trap '' HUP INT TERM PIPE
    report leased
    exec 2>/dev/null
    while timeout -s KILL "$1" sh -c 'read -r heartbeat'; do :; done
    # A session that starts from now on finds no functions, and so starts nothing.
    rm -f "$dir/functions.sh"
    kill -KILL $(members)
    left=
    if [ -e "$dir/firewall" ]; then
        run_nft "add table ip $table; delete table ip $table" || left="$left, the table $table"
    fi
    kill_members || left="$left, processes"
    rm -rf "$dir" || left="$left, the directory $dir"
    report "released$left"
}
)sh";

// Fails with an explanation unless the host has the tools, and has the address in $address.
inline constexpr std::string_view kHostCheck = R"sh(
for tool in awk cksum find grep sed setsid tar timeout; do
    command -v $tool >/dev/null || { echo "install $tool there" >&2; exit 1; }
done
awk -v wanted="$address" '/\/32 host/ && last == wanted { found = 1 } /--/ { last = $2 }
    END { exit !found }' /proc/net/fib_trie || {
    echo "$address is not one of its addresses; set address in the hosts file" >&2
    exit 1
}
)sh";

}  // namespace walrus::harness
