"""Checks that two build directories share their objects through the compiler cache."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
HEADERS = "CMakeFiles/walrus_headers.dir/cmake_pch.hxx.gch"


@unittest.skipUnless(shutil.which("ccache"), "ccache is not installed")
class CompilerCache(unittest.TestCase):
    def test_a_compiler_behind_a_script_shares_its_precompiled_headers(self):
        """Every object depends on those headers, and GCC never writes them twice the same."""
        (ROOT / "build").mkdir(exist_ok=True)
        work = Path(self.enterContext(tempfile.TemporaryDirectory(dir=ROOT / "build")))
        compiler = work / "compiler"
        compiler.write_text('#!/bin/sh\nexec g++ "$@"\n')
        compiler.chmod(0o755)
        environment = {**os.environ, "CCACHE_DIR": str(work / "cache"), "CXX": str(compiler)}
        for name in ("first", "second"):
            for command in (["cmake", "--preset", "broker", "-B", work / name,
                             "-DWALRUS_BUILD_SERVER=OFF"],
                            ["cmake", "--build", work / name, "--target", "walrus_headers"]):
                subprocess.run(command, cwd=ROOT, env=environment, check=True,
                               stdout=subprocess.DEVNULL)
        first, second = ((work / name / HEADERS).read_bytes() for name in ("first", "second"))
        self.assertTrue(first == second, "the second build compiled the headers again")
