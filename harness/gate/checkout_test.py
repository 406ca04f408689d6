#!/usr/bin/env python3
"""The gate checks out all of a commit, and measures every change.

  checkout_test.py HARNESS [Class.method]
"""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
GIT = {"user.name": "t", "user.email": "t@example.com", "protocol.file.allow": "always"}
os.environ["GIT_CONFIG_PARAMETERS"] = " ".join(f"'{key}={value}'" for key, value in GIT.items())


class Checkout(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" it's")))

    def shell(self, script):
        subprocess.run(["sh", "-ec", script], cwd=self.work, check=True, capture_output=True)

    def repository(self, name, file="result"):
        """Creates a repository whose file is a script that prints a benchmark result."""
        self.shell(f"""git init -q -b main {name}; cd {name}; mkdir -p $(dirname {file})
                       echo echo BenchmarkA 1 100 ns/op >{file}; git add .; git commit -qm first""")

    def expect(self, code, file, *sides, directory="app"):
        done = subprocess.run([HARNESS, "gate", *sides, "--build", "true", "--format", "go",
                               "--run", f"sh {{side}}/{file}", "--quiet"], check=False,
                              cwd=self.work / directory, text=True, capture_output=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_a_change_of_a_document_is_measured(self):
        self.repository("app", "page.rst")
        self.shell("cd app; sed -i s/100/200/ page.rst; git commit -qam slower")
        self.expect(10, "page.rst", "HEAD^", "HEAD")

    def test_a_directory_does_not_hide_a_branch(self):
        self.repository("app", "main/result")
        self.shell("cd app; git switch -qc next; sed -i s/100/200/ main/result; git commit -qam x")
        self.expect(10, "main/result", "main", "next")

    def test_nested_submodules_come_from_the_checkout_or_from_their_origin(self):
        for name in ("inner", "outer", "app"):
            self.repository(name)
        self.shell("""cd outer; git submodule add ../inner; git commit -qm inner
                      cd ../app; git submodule add --name 'a name' ../outer; git commit -qm outer
                      git submodule update --init --recursive
                      cd outer/inner; sed -i s/100/200/ result; git commit -qam slower
                      cd ..; git commit -qam slower; cd ..; git commit -qam slower
                      cd ..; git clone -q app clone""")
        self.expect(10, "outer/inner/result", "HEAD^", "HEAD")
        # The clone has no submodules, and their origins lack the head's commits.
        self.expect(0, "outer/inner/result", "HEAD^", "HEAD^", directory="clone")
        output = self.expect(22, "outer/inner/result", "HEAD^", "HEAD", directory="clone")
        self.assertIn("cannot check out the submodule outer", output)


if __name__ == "__main__":
    unittest.main()
