"""A cluster of walrusd on this machine, whose nodes are killed and started again in turn."""

import itertools
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "walrus" / "tests" / "e2e"))
from lib import waiting  # noqa: E402
from lib.cluster import Cluster  # noqa: E402
from lib.ports import free_port as free_port  # noqa: E402,F401

KILL_EVERY_S = 15


def until(what: str, condition: Callable[[], object], timeout_s: int = 180) -> None:
    """Waits longer and polls less often than a test, because the conditions start Java tools."""
    waiting.until(what, condition, timeout_s, interval_s=0.5)


class Nodes:
    def __init__(self, program: str, count: int, directory: Path) -> None:
        self.program, self.count, self.directory = program, count, directory
        self.cluster = Cluster(program, "--retention-check-interval-ms=2000",
                               data_dir=directory / "data")
        self.running = [self.cluster.add(node, log_file=directory / f"node{node}.log")
                        for node in range(1, count + 1)]
        self.bootstrap = ",".join(node.kafka for node in self.running)
        self.kills = 0
        self.ended = threading.Event()
        self.killer = threading.Thread(target=self.kill_in_turn)
        self.killer.start()

    def kill_in_turn(self) -> None:
        for index in itertools.cycle(range(self.count)):
            if self.count == 1 or self.ended.wait(KILL_EVERY_S):
                return
            self.running[index].kill()
            self.kills += 1
            time.sleep(1)
            self.running[index].start()

    def close(self) -> None:
        self.ended.set()
        self.killer.join()
        self.cluster.close()
