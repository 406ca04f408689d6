"""Checks that every client library reads a compacted log with long gaps.

The consumers first read up to a gap that reaches the end of the log, and wait there.  Then one more
record is written, and each consumer must deliver it.  No record may be delivered twice.
"""

import contextlib
import subprocess
import sys
import time
from pathlib import Path

from kafka_programs import JAVA, run
from nodes import Nodes, until

SARAMA_VERSIONS = ("1.41.3", "1.43.3", "1.46.3", "1.50.3", "1.63.0")
LIBRDKAFKA = (sys.executable, str(Path(__file__).with_name("gaps") / "librdkafka_test.py"))
TOPIC = "compacted-gaps"
WAIT_IN_GAP_S = 7  # Longer than the longest fetch of any consumer.


def consumers(bootstrap: str, records: int) -> dict[str, list[str]]:
    """Returns the command of each consumer.  They all print one key per line."""
    go_modules = ["kafka-go@v0.4.51", "franz-go@v1.22.6",
                  *(f"sarama@v{version}" for version in SARAMA_VERSIONS)]
    commands = {module: [f"{module}/read-keys"] for module in go_modules}
    commands |= {name: ["node", "read-keys.mjs", name] for name in ("kafkajs", "platformatic")}
    commands["librdkafka"] = [*LIBRDKAFKA, "read"]
    commands = {name: [*command, bootstrap, TOPIC] for name, command in commands.items()}
    commands["kafka-clients"] = [
        *JAVA, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", bootstrap,
        *f"--topic {TOPIC} --partition 0 --offset earliest --isolation-level read_committed "
        f"--max-messages {records} --property print.key=true --property print.value=false".split()]
    return commands


def compacted_gaps(nodes: Nodes) -> None:
    expected = [*run(nodes, *LIBRDKAFKA, "prepare", nodes.bootstrap, TOPIC).split(), "last"]
    commands = consumers(nodes.bootstrap, len(expected))

    def keys(name: str) -> list[str]:
        lines = (nodes.directory / f"gaps-{name}.out").read_text().splitlines()
        return [line for line in lines if line.isalpha()]  # Java also logs to stdout.

    def wait_for(key: str) -> None:
        for name in commands:
            def has_read(consumer: str = name) -> bool:
                return key in keys(consumer)
            until(f"{name} reads the key '{key}'", has_read, 90)

    with contextlib.ExitStack() as stack:
        log = stack.enter_context(open(nodes.directory / "clients.log", "a"))
        for name, command in commands.items():
            output = stack.enter_context(open(nodes.directory / f"gaps-{name}.out", "w"))
            process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=log))
            stack.callback(process.kill)
        wait_for(expected[-2])
        time.sleep(WAIT_IN_GAP_S)
        run(nodes, *LIBRDKAFKA, "finish", nodes.bootstrap, TOPIC)
        wait_for("last")
    for name in commands:
        assert keys(name) == expected, f"{name} read {keys(name)[:10]} instead of {expected}"
