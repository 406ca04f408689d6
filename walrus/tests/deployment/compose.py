"""Runs the services of a Compose file as the image would, but without a container engine.

Each service has its own network namespace, host name and root directory, in which the image's
install script has run.  It runs as the root of a user namespace, so file permissions are not
tested.  Call this inside lib.private_network.
"""

import contextlib
import os
import shlex
import socket
import subprocess
import tempfile
import threading
from pathlib import Path
from typing import Any

IMAGE_FILES = Path(__file__).resolve().parents[3] / "scripts/deploy/container"
SEARCH_PATH = "/usr/sbin:/usr/bin"
CREATE_ROOT = """
mount -t tmpfs none "$1" && cd "$1"
mkdir -p dev proc tmp var/lib/walrus
for name in usr etc; do
    mkdir $name .$name .$name.work
    mount -t overlay none -o lowerdir=/$name,upperdir=.$name,workdir=.$name.work $name
done
ln -s usr/bin usr/lib usr/lib64 .
mount --rbind /dev dev && mount --rbind /proc proc
touch usr/bin/walrusd usr/bin/walrus-cli
mount --bind "$WALRUSD" usr/bin/walrusd && mount --bind "$WALRUS_CLI" usr/bin/walrus-cli
cp /etc/hosts etc/hosts && cp -r "$2/kafka" tmp/
install -D -t etc/walrus "$2/../debian/walrus.toml"
chroot . /tmp/kafka/install.sh root
"""


def shell(script: str, *arguments: object) -> None:
    subprocess.run(["sh", "-ec", script, "sh", *map(str, arguments)], check=True)


def create_network() -> None:
    shell("mount -t tmpfs none /run; ip link add compose type bridge; "
          "ip address add 10.78.0.1/24 dev compose; ip link set compose up")


def forward(listener: socket.socket, target: tuple[str, int]) -> None:
    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def serve(client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(target) as server:
            threading.Thread(target=copy, args=(server, client), daemon=True).start()
            copy(client, server)

    with contextlib.suppress(OSError):
        while True:
            threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


class Service:
    """Named volumes and relative paths are in `project`."""

    count = 0

    def __init__(self, name: str, spec: dict[str, Any], project: Path) -> None:
        Service.count += 1
        self.name, self.spec, self.project = name, spec, project
        self.link, self.address = f"service{Service.count}", f"10.78.0.{Service.count + 1}"
        self.host = spec.get("hostname", self.link)
        self.log = project / f"{name}.log"
        shell('ip netns add $1; ip link add $1 type veth peer name eth0 netns $1; '
              'ip link set $1 master compose up; nsenter --net=/run/netns/$1 sh -ec '
              '"ip address add $2/24 dev eth0; ip link set eth0 up; ip link set lo up"',
              self.link, self.address)
        variables = spec.get("environment", {})
        if isinstance(variables, list):
            variables = dict(line.split("=", 1) for line in variables)
        self.environment = {key: str(value).lower() if isinstance(value, bool) else str(value)
                            for key, value in variables.items()} | {"PATH": SEARCH_PATH}
        self.published: list[socket.socket] = []

    def inside(self, *command: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{self.link}", "chroot", str(self.root), *command]

    def up(self) -> None:
        """Creates and starts the container."""
        self.root = Path(tempfile.mkdtemp(dir="/run"))
        shell(CREATE_ROOT, self.root, IMAGE_FILES)
        for volume in self.spec.get("volumes", ()):
            source, target = volume.split(":")[:2]
            shell('if [ -f "$1" ]; then install -D /dev/null "$2"; else mkdir -p "$1" "$2"; fi; '
                  'mount --bind "$1" "$2"', self.project / source.lstrip("/"),
                  f"{self.root}{target}")
        for mapping in self.spec.get("ports", ()):
            if ":" in str(mapping):
                outer, inner = map(int, mapping.removesuffix("/tcp").split(":")[-2:])
                self.published.append(socket.create_server(("127.0.0.1", outer)))
                threading.Thread(target=forward, args=(self.published[-1], (self.address, inner)),
                                 daemon=True).start()
        command = self.spec.get("command", [])
        words = shlex.split(command) if isinstance(command, str) else command
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                ["unshare", "--uts", "bash", "-c", 'hostname "$0"; exec "$@"', self.host,
                 *self.inside("/usr/libexec/walrus/entrypoint", *words)],
                env=self.environment, stdout=log, stderr=log, start_new_session=True)

    def run(self, script: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.inside("sh", "-c", script), env=self.environment, text=True,
                              capture_output=True)

    def is_healthy(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        default = (IMAGE_FILES / "Containerfile").read_text().split(" CMD ")[1].splitlines()[0]
        test = self.spec.get("healthcheck", {}).get("test", default)
        if isinstance(test, list):
            test = shlex.join(test[1:]) if test[0] == "CMD" else test[1]
        return self.run(test).returncode == 0

    def down(self) -> None:
        """Kills and deletes the container, and keeps its volumes."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, 9)
        self.process.wait()
        while self.published:
            with self.published.pop() as listener:
                listener.shutdown(socket.SHUT_RDWR)
        shell('umount --lazy "$1"', self.root)


def up(specs: dict[str, dict[str, Any]], project: Path) -> dict[str, Service]:
    services = {name: Service(name, spec, project) for name, spec in specs.items()}
    assert "WALRUS_TEST_NETWORK" in os.environ, "this would overwrite the host's /etc/hosts"
    Path("/etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(
        f"{each.address} {each.host} {name} {each.spec.get('container_name', '')}\n"
        for name, each in services.items()))
    for service in services.values():
        service.up()
    return services
