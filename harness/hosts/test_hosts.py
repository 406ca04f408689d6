"""Three hosts for tests, each with a real sshd in its own network, mount and PID namespaces.

Everything happens inside private namespaces of the test, with its own user database, keys, ssh
configuration and known_hosts.  The machine's own network and ~/.ssh are never used.
"""

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

SKIPPED = 77
NAMES = ("alpha", "beta", "gamma")
# An sshd that is not root needs no privilege separation, so one mapped user is enough.
PRIVATE = ["setpriv", "--pdeathsig", "KILL", "unshare", "--map-user=1000", "--map-group=1000",
           "--keep-caps", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"]


def skip(reason: str) -> None:
    print(f"skipped: {reason}")
    sys.exit(SKIPPED)


def enter_private_namespaces(sshd: Path) -> None:
    """Runs this program again in namespaces of its own, or exits if that is not possible."""
    if os.getpid() == 1 and "WALRUS_TEST_IS_PRIVATE" in os.environ:
        return
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    os.environ["WALRUS_TEST_IS_PRIVATE"] = "1"
    for tool in ("ssh", "ssh-keygen", "ip", "nft", "nsenter", "setpriv", "unshare", str(sshd)):
        if not shutil.which(tool):
            skip(f"{tool} is missing; run scripts/setup.sh")
    programs = [sshd, *sshd.parent.parent.glob("lib/openssh/sshd-*")]
    if "not found" in subprocess.run(["ldd", *programs], capture_output=True, text=True).stdout:
        skip(f"{sshd} lacks a shared library; install the dependencies of openssh-server")
    trial = "ip link add hub type bridge && ip link add one type veth && nft add table ip t"
    tried = subprocess.run([*PRIVATE, "sh", "-c", trial], capture_output=True, text=True)
    if tried.returncode != 0:
        skip(f"this machine does not allow private namespaces: {tried.stderr}")
    os.execvp(PRIVATE[0], [*PRIVATE, sys.executable, "-B", *sys.argv])


def wait_until(condition: Callable[[], object], timeout_s: float) -> bool:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


def shell(script: str) -> str:
    return subprocess.run(["sh", "-ec", script], check=True, stdout=subprocess.PIPE,
                          text=True).stdout


class Host:
    """A host has a firewall table and a process of another user's, which must both survive."""

    def __init__(self, root: Path, number: int, sshd: Path, hidden: list[Path]) -> None:
        self.name = NAMES[number - 1]
        self.address = f"198.18.0.{number}"
        self.directory = root / self.name
        self.directory.mkdir()
        log = root / f"{self.name}.log"
        mounts = "".join(f"mount -t tmpfs none '{path}'; " for path in hidden)
        self.process = subprocess.Popen(
            ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-ec",
             f"{mounts}nft add table ip bystander; tail -f /dev/null & "
             f"exec '{sshd}' -D -f '{root}/sshd_config' -E '{log}'"])
        assert wait_until(lambda: log.exists() and "listening" in log.read_text(), 120), log
        self.network = os.readlink(f"/proc/{self.process.pid}/ns/net")
        shell(f"ip link add {self.name} up master hub type veth peer name eth0 "
              f"netns {self.process.pid}")
        for command in ("link set lo up", "link set eth0 up",
                        f"address add {self.address}/24 dev eth0"):
            self.run(f"ip {command}")

    def run(self, command: str) -> str:
        return shell(f"nsenter --net=/proc/{self.process.pid}/ns/net {command}")

    def processes(self) -> list[tuple[int, str, str]]:
        """Returns the pid, name and state of each live process, except those of sshd."""
        found = []
        for entry in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                name, rest = (entry / "stat").read_text().split("(", 1)[1].rsplit(") ", 1)
                if os.readlink(entry / "ns/net") == self.network and name != "unshare":
                    found.append((int(entry.name), name, rest[0]))
        return [each for each in found if not each[1].startswith("sshd")]

    def has_cut_link(self) -> bool:
        return '_dropped" drop' in self.run("nft list ruleset")

    def state(self) -> list[str]:
        """Returns the processes, firewall tables and files that are on the host."""
        return [*(name for _, name, _ in self.processes()),
                *self.run("nft list tables").splitlines(), *os.listdir(self.directory)]

    def is_clean(self) -> bool:
        return self.state() == ["tail", "table ip bystander"]


def start_hosts(root: Path, sshd: Path, programs: list[Path]) -> list[Host]:
    """Starts the hosts.  None sees root/work, and the first lacks the directories `programs`."""
    (root / "work").mkdir()
    (root / "passwd").write_text(f"tester:*:1000:1000::{root}:/bin/sh\n")
    (root / "sshd_config").write_text(
        f"HostKey {root}/host_key\nAuthorizedKeysFile {root}/user_key.pub\nStrictModes no\n"
        "UsePAM no\nPidFile none\nAddressFamily inet\nLoginGraceTime 0\n"
        "AcceptEnv *SAN_OPTIONS\n" + "".join(
            f"{key} {path}\n" for key, name in (("SshdSessionPath", "sshd-session"),
                                                ("SshdAuthPath", "sshd-auth"))
            if (path := sshd.parent.parent / "lib/openssh" / name).exists()))
    shell(f"""cd '{root}'
        mount --bind passwd /etc/passwd
        for key in host_key user_key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
        echo "198.18.0.* $(cat host_key.pub)" >known_hosts
        ip link set lo up
        ip link add hub up type bridge
        ip address add 198.18.0.254/24 dev hub""")
    hosts = [Host(root, number, sshd, [root / "work", *(programs if number == 1 else [])])
             for number in (1, 2, 3)]
    (root / "ssh_config").write_text(
        f"IdentityFile {root}/user_key\nIdentitiesOnly yes\nIdentityAgent none\n"
        f"UserKnownHostsFile {root}/known_hosts\nGlobalKnownHostsFile /dev/null\n"
        "KexAlgorithms curve25519-sha256\nSendEnv *SAN_OPTIONS\n"
        + "".join(f"Host {host.name}\n  HostName {host.address}\n" for host in hosts))
    return hosts


def hosts_file(root: Path, nodes: list[Host], workers: list[Host]) -> str:
    tables = [("node", host) for host in nodes] + [("worker", host) for host in workers]
    return f'connect = "ssh -F {root}/ssh_config {{name}}"\n' + "".join(
        f'[[{kind}]]\nname = "{host.name}"\naddress = "{host.address}"\n'
        f'directory = "{host.directory}"\n' for kind, host in tables)
