"""Builds and controls flink/FlinkCopy.java, a Flink job that copies a topic exactly once."""

import subprocess
from pathlib import Path

SOURCES = Path(__file__).resolve().with_name("flink")
BUILD = SOURCES.parents[2] / "build" / "flink"


def build() -> None:
    subprocess.run(["mvn", "-q", "-B", "-f", SOURCES / "pom.xml", "dependency:copy-dependencies",
                    f"-DoutputDirectory={BUILD}"], check=True)
    subprocess.run(["javac", "--release", "25", "-proc:none", "-cp", f"{BUILD}/*", "-d", BUILD,
                    SOURCES / "FlinkCopy.java"], check=True)


class FlinkJob:
    """One run of the job.  It resumes from the newest checkpoint or savepoint in `directory`."""

    def __init__(self, bootstrap: str, source: str, target: str, directory: Path) -> None:
        state = directory / "flink-state"
        saved = sorted(state.rglob("_metadata"), key=lambda path: path.stat().st_mtime)
        with open(directory / "flink.log", "a") as log:
            self.process = subprocess.Popen(
                ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                 f"-Djava.io.tmpdir={directory}", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                 "-cp", f"{BUILD}:{BUILD}/*", "FlinkCopy", bootstrap, source, target, state,
                 *saved[-1:]], stdin=subprocess.PIPE, stdout=log, stderr=log)

    def stop_with_savepoint(self) -> None:
        self.process.communicate(timeout=120)
        assert self.process.returncode == 0, "the Flink job did not write its savepoint"

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
