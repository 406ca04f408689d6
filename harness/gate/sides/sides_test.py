#!/usr/bin/env python3
"""Each side of the gate must run its own code.  The benchmarks print a time that their source
contains: 100 ns in the base, and 200 ns in the head.

  sides_test.py HARNESS [Class.method]
"""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(sys.argv.pop(1)).resolve()
SCRIPT = {"job.sh": "echo BenchmarkA 1 100 ns/op\n"}
C = {"cost.c": "int cost(void) { return 100; }\n",
     "main.c": '#include <stdio.h>\nint cost(void);\n'
               'int main(void) { printf("BenchmarkA 1 %d ns/op\\n", cost()); }\n'}
PYTHON = {"src/shop/__init__.py": "COST = 100\n",
          "bench.py": "import shop, helper\nprint('BenchmarkA 1', shop.COST, 'ns/op')\n"}
NODE = {"package.json": '{"name": "shop", "version": "1.0.0"}', "index.js": "exports.cost = 100",
        "bench.js": "require('helper')\n"
                    "console.log('BenchmarkA 1', require(process.argv[2]).cost, 'ns/op')"}
RUST = {"Cargo.toml": '[package]\nname = "shop"\nversion = "0.1.0"\nedition = "2021"\n',
        "src/main.rs": 'fn main() { println!("BenchmarkA 1 100 ns/op") }'}
GO = {"go.mod": "module shop\n",
      "main.go": 'package main\nimport "os"\n'
                 'func main() { os.Stdout.WriteString("BenchmarkA 1 100 ns/op\\n") }\n'}


def needs(tool):
    return unittest.skipUnless(shutil.which(tool), f"{tool} is not installed")


class Project(unittest.TestCase):
    """A checkout at $REPO with the head checked out, and an empty directory $SHARED."""

    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory(suffix="é"))).resolve()
        self.repo = self.work / "repo"
        self.shared = self.work / "shared"
        self.repo.mkdir()
        self.shared.mkdir()
        self.env = os.environ | {
            "REPO": str(self.repo), "SHARED": str(self.shared),
            "PYTHON": sys.executable, "PYTHONDONTWRITEBYTECODE": "",
            "GIT_CONFIG_PARAMETERS": "'user.name=t' 'user.email=t@example.com'"}

    def shell(self, script):
        done = subprocess.run(["sh", "-ec", script], cwd=self.repo, env=self.env, text=True,
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def commit(self, files):
        """Commits the files as the base, and with 200 in place of 100 as the head."""
        for cost in ("100", "200"):
            for name, text in files.items():
                (self.repo / name).parent.mkdir(parents=True, exist_ok=True)
                (self.repo / name).write_text(text.replace("100", cost))
            self.shell("git init -q; git add .; git commit -qm change")

    def expect(self, code, text, *options, prefix=(), sides=("HEAD^", "HEAD")):
        done = subprocess.run([*prefix, HARNESS, "gate", *sides, "--quiet", *options], text=True,
                              cwd=self.repo, env=self.env, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertIn(text, done.stdout)
        return done.stdout

    def gate(self, code, text, build, run, **more):
        self.expect(code, text, "--format", "go", "--build", build, "--run", run, **more)

    def finds_regression(self, build, run):
        self.gate(10, "1 regression", build, run)

    def rejects(self, file, build, run):
        self.gate(22, f" used {file}", build, run)


class SharedProducts(Project):
    def test_a_prefix_that_both_builds_install_into(self):
        self.commit(C)
        for _ in range(2):  # The second gate has both builds in its cache.
            self.rejects(self.shared / "tool", 'cc *.c -o "$SHARED/tool"',
                         f"env -C {{side}} {self.shared}/tool")

    def test_data_that_both_builds_generate(self):
        self.commit(SCRIPT)
        self.rejects(self.shared / "out", 'sh job.sh >"$SHARED/out"',
                     f"sh -c 'sh $0/job.sh >/dev/null; cat {self.shared}/out' {{side}}")

    def test_a_build_that_links_the_library_of_the_other_build(self):
        self.commit(C)
        self.rejects(self.shared / "cost.o", '[ -e "$SHARED/cost.o" ] || cc -c cost.c -o '
                     '"$SHARED/cost.o"; cc main.c "$SHARED/cost.o" -o tool', "{side}/tool")

    def test_a_build_that_compiles_the_checkout(self):
        self.commit(C)
        self.rejects(self.repo / "cost.c", 'cc main.c "$REPO/cost.c" -o tool', "{side}/tool")

    def test_a_library_that_was_installed_before_the_gate(self):
        self.commit(C)
        self.shell('cc -shared -fPIC -O1 cost.c -o "$SHARED/libcost.so"')
        build = "cc -shared -fPIC cost.c -o libcost.so; cc -g main.c -L. -lcost -o tool"
        self.rejects(self.shared / "libcost.so", build,
                     f"env LD_LIBRARY_PATH={self.shared} {{side}}/tool")
        self.finds_regression(build, "env LD_LIBRARY_PATH={side} {side}/tool")

    def test_a_run_that_reuses_what_the_other_side_compiled(self):
        self.commit(C)
        compile_tool = 'cc $0/*.c -o "$SHARED/tool"; "$SHARED/tool"'
        for _ in range(2):
            self.rejects(self.shared / "tool", "true",
                         f"""sh -c 'ls $0; [ -e "$SHARED/tool" ] || {compile_tool}' {{side}}""")

    def test_a_run_may_replace_a_shared_file_each_time(self):
        self.commit(SCRIPT)
        self.finds_regression("true",
                              """sh -c 'cp -p $0/job.sh "$SHARED"; sh "$SHARED/job.sh"' {side}""")

    def test_a_tool_that_the_first_build_installs_may_be_shared(self):
        self.commit(SCRIPT)
        self.finds_regression('[ -e "$SHARED/sh" ] || cp /bin/sh "$SHARED"',
                              f"{self.shared}/sh {{side}}/job.sh")

    def test_a_cached_build_is_repeated_when_its_compiler_changes(self):
        self.commit(SCRIPT)
        for program, code in (("cp job.sh out", 10), ("echo echo BenchmarkA 1 5 ns/op >out", 0)):
            self.shell(f"""printf '#!/bin/sh\\n{program}' >"$SHARED/cc"; chmod +x "$SHARED/cc" """)
            self.gate(code, "", '"$SHARED/cc"', "sh {side}/out")


class Checkout(Project):
    def test_a_relative_path_executes_the_program_of_the_working_directory(self):
        self.commit(C)
        build = "cc -static *.c -o tool"
        self.shell(build)
        self.rejects(self.repo / "tool", build, "sh -c 'ls $0 >&2; ./tool' {side}")
        self.finds_regression(build, "sh -c 'cd $0; ./tool' {side}")

    def test_instruction_counts_are_checked_too(self):
        self.commit(SCRIPT)
        self.expect(22, f"used {self.repo}/job.sh", "--only", "counts", "--build", "true", "--run",
                    "sh job.sh {side}")

    def test_a_script_and_an_input_may_come_from_the_checkout(self):
        self.commit(SCRIPT | {"input": "100", "run.sh": 'cat input >&2; sh "$1/job.sh" # 100'})
        self.finds_regression("true", "sh run.sh {side} input")

    def test_a_change_that_the_command_does_not_use_passes(self):
        self.commit({"job.sh": "echo BenchmarkA 1 5 ns/op", "other.sh": "100"})
        self.gate(0, "the change does not affect it", "true", "sh {side}/job.sh")

    def test_two_names_of_one_build_do_not_pass(self):
        self.commit(SCRIPT)
        self.shell("ln -s . link; echo >>job.sh")
        self.gate(11, "uncommitted", "true", "sh {side}/job.sh", sides=("@", "HEAD"))
        self.gate(11, "two different builds", "true", "sh {side}/job.sh", sides=(".", "link"))

    def test_a_scenario_is_checked_too(self):
        self.commit({"log.py": """import json, socket, sys  # 100
if sys.argv[1] == "serve":
    with socket.create_server((sys.argv[2], int(sys.argv[3]))) as server:
        while True:
            server.accept()
for request in map(json.loads, sys.stdin):
    print(json.dumps({"id": request["id"], "ok": True, "records": []}), flush=True)
"""})
        for server, code, text in ((self.repo, 22, f"used {self.repo}/log.py"),
                                   ("{side}", 11, "rows inconclusive")):
            log = f"{sys.executable} -S {server}/log.py"
            (self.work / "s.toml").write_text(f"""name = "log"
                [[system]]
                name = "log"
                driver = "command"
                settings.start = "{log} serve {{host}} {{port.client}}"
                settings.client = "{log} {{side}}"
                settings.durability.process = ""
                [[row]]
                name = "appends"
                durability = "process"
                workload = {{ warmup = "0s", duration = "20ms" }}""")
            output = self.expect(code, text, "--build", "true", "--only", "times", "--budget",
                                 "1s", "--scenario", self.work / "s.toml")
            self.assertNotIn("cannot tell", output)


class Unobservable(Project):
    def test_a_host_that_denies_tracing_gives_no_pass(self):
        self.commit({"job.sh": "echo BenchmarkA 1 5 ns/op # 100"})
        # A process can have only one tracer.
        self.gate(11, "cannot tell which code", "true", "sh {side}/job.sh",
                  prefix=("strace", "-f", "-o", "/dev/null", "-e", "trace=none"))
        self.gate(0, "no regression", "true", "sh {side}/job.sh")

    def test_a_command_that_reads_nothing_of_its_side_gives_no_pass(self):
        self.commit(SCRIPT)
        self.gate(11, "read no file of", "true", "env -C {side} echo BenchmarkA 1 5 ns/op")

    def test_a_build_that_compiles_nothing_gives_no_pass(self):
        self.commit(C)
        self.shell('cc -s *.c -o "$SHARED/tool"')
        self.gate(11, "although cost.c differs", 'cp "$SHARED/tool" .', "{side}/tool")

    def test_work_in_a_daemon_gives_no_pass(self):
        daemon = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=128))
        client = "echo >/dev/tcp/127.0.0.1/$1; echo BenchmarkA 1 5 ns/op"
        self.commit(SCRIPT | {"client.sh": client})
        self.gate(11, "used the server at localhost", "true",
                  f"bash {{side}}/client.sh {daemon.getsockname()[1]}")

    def test_a_background_process_does_not_delay_the_gate(self):
        self.commit(SCRIPT)
        self.finds_regression("tail -f /dev/null &",
                              "sh -c 'tail -f /dev/null & sh $0/job.sh' {side}")


class Python(Project):
    def venv(self, path):
        """Creates a virtual environment with a dependency, and returns its site-packages."""
        self.shell(f'"$PYTHON" -m venv --without-pip "{path}"')
        (site,) = path.glob("lib/*/site-packages")
        (site / "helper.py").touch()
        return site

    def test_an_editable_install_in_a_virtual_environment_in_the_checkout(self):
        self.commit(PYTHON)
        (self.venv(self.repo / "venv") / "shop.pth").write_text(f"{self.repo}/src")
        self.shell("venv/bin/python bench.py")  # From now on, Python opens only the bytecode.
        self.rejects(self.repo / "src/shop/__init__.py", "true", "venv/bin/python {side}/bench.py")
        self.finds_regression("true", "env PYTHONPATH={side}/src venv/bin/python {side}/bench.py")

    def test_a_copy_of_any_version_in_site_packages(self):
        self.commit(PYTHON)
        installed = self.venv(self.shared) / "shop/__init__.py"
        installed.parent.mkdir()
        installed.write_text("COST = 7\n")
        self.rejects(installed, "true", f"{self.shared}/bin/python {{side}}/bench.py")

    def test_a_copy_of_any_version_on_the_module_path(self):
        self.commit(PYTHON)
        (self.shared / "helper.py").touch()
        run = f"env PYTHONPATH={self.shared} {sys.executable} {{side}}/bench.py"
        (self.shared / "shop").mkdir()
        (self.shared / "shop/__init__.py").write_text("COST = 7\n")
        self.rejects(self.shared / "shop/__init__.py", "true", run)

    def test_a_copy_that_each_build_fetches_into_its_own_side(self):
        self.commit(PYTHON | {"helper.py": ""})
        self.gate(22, "is another version of its own src/shop/__init__.py",
                  'git clone -q "$REPO" fetched',
                  f"env PYTHONPATH={{side}}/fetched/src {sys.executable} {{side}}/bench.py")
        self.finds_regression("cp -r src built",
                              f"env PYTHONPATH={{side}}/built {sys.executable} {{side}}/bench.py")

    def test_another_package_may_have_a_module_of_the_same_name(self):
        self.commit({"src/shop/__init__.py": "", "src/shop/util.py": "COST = 100",
                     "bench.py": "import helper.util\nprint('BenchmarkA 1 5 ns/op')"})
        self.shell('cd "$SHARED"; mkdir helper; touch helper/__init__.py helper/util.py')
        self.gate(0, "the change does not affect it", "true",
                  f"env PYTHONPATH={self.shared} {sys.executable} {{side}}/bench.py")

    def test_a_shared_dependency_whose_version_changes(self):
        self.commit(PYTHON | {"requirements.txt": "Helper==100\n"})
        self.rejects(self.venv(self.shared) / "helper.py", "true",
                     f"env PYTHONPATH={{side}}/src {self.shared}/bin/python {{side}}/bench.py")


class Toolchains(Project):
    @needs("node")
    def test_node(self):
        self.commit(NODE)
        self.shell("mkdir node_modules; touch node_modules/helper.js; ln -s .. node_modules/shop")
        self.rejects(self.repo / "index.js", "true", "node {side}/bench.js shop")
        self.finds_regression("true", "node {side}/bench.js ./index.js")

    @needs("javac")
    def test_java(self):
        self.commit({"Main.java": "class Main { public static void main(String[] words) { "
                                  'System.out.println("BenchmarkA 1 100 ns/op"); } }'})
        build = 'javac Main.java && cp Main.class "$SHARED"'
        self.rejects(self.shared / "Main.class", build, f"java -cp {self.shared}:{{side}} Main")
        self.finds_regression(build, "java -XX:TieredStopAtLevel=1 -cp {side} Main")

    @needs("cargo")
    def test_cargo(self):
        self.commit(RUST | {"Cargo.toml": RUST["Cargo.toml"] + "[workspace]\n"})
        self.env["CARGO_TARGET_DIR"] = str(self.shared)
        self.finds_regression("cargo build --offline",
                              """sh -c '"$CARGO_TARGET_DIR/debug/shop"' {side}""")
        self.rejects(self.shared / "debug", 'cargo build --offline --target-dir "$SHARED"',
                     f"env -C {{side}} {self.shared}/debug/shop")

    @needs("go")
    def test_go(self):
        self.commit(GO)
        self.env["GOBIN"] = str(self.shared)
        self.shell("go install")
        self.rejects(self.shared / "shop", "true", f"env -C {{side}} {self.shared}/shop")
        self.finds_regression("go build", "{side}/shop")


if __name__ == "__main__":
    unittest.main()
