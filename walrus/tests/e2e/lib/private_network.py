"""A network and names that only this test program has: every port of it is free."""

import os
import shutil
import subprocess
import sys
import tempfile

ENTERED = "WALRUS_TEST_NETWORK"
SKIPPED = 77  # As ctest knows it.


def enter(hosts: dict[str, str], addresses: tuple[str, ...] = ()) -> None:
    """Starts the program again in there, where `hosts` gives the address of each name.  Ends it as
    skipped where that is not allowed."""
    if ENTERED not in os.environ:
        unshare = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork",
                   "--kill-child", "--mount-proc"]
        if not shutil.which("unshare") or subprocess.run([*unshare, "true"]).returncode != 0:
            print("SKIPPED: needs `unshare --map-root-user`")
            sys.exit(SKIPPED)
        os.execvpe(unshare[0], [*unshare, sys.executable, "-B", *sys.argv],
                   {**os.environ, ENTERED: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in addresses:
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
    with tempfile.NamedTemporaryFile("w") as file:
        file.write("127.0.0.1 localhost\n")
        file.writelines(f"{address} {name}\n" for name, address in hosts.items())
        file.flush()
        subprocess.run(["mount", "--bind", file.name, "/etc/hosts"], check=True)
