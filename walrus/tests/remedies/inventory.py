"""Finds the advice that the manual, the alerts and doctor give, and the tests of that advice."""

import re

from alerts import ROOT, RULES

DOCS = ROOT / "walrus/docs"
STRING = r'"(?:[^"\\]|\\.)*"'


def manual_entries(page, is_troubleshooting):
    """Returns the rows of the tables of remedies, and the other troubleshooting headings."""
    entries = []
    page = re.sub(r"(?ms)^```.*?^```", "", page)
    for section in re.split(r"(?m)^(?=##+ )", page):
        heading = section.partition("\n")[0]
        gives_advice = heading.startswith("##") and (is_troubleshooting or "roubleshoot" in heading)
        tables = [table.splitlines() for table in re.findall(r"(?m)(?:^\|.*\n)+", section)]
        rows = [row for table in tables for row in table[2:]
                if gives_advice or re.search(r"\| (Remedy|What to do) \|", table[0])]
        entries += rows or [heading] * gives_advice
    return entries


def code_of(*patterns):
    """Returns C++ sources as one line, without comments and with adjacent literals joined."""
    code = "".join(path.read_text() for pattern in patterns for path in ROOT.glob(pattern)
                   if not path.stem.endswith("_test"))
    return re.sub(r"\s+", " ", re.sub(r'(?m)^\s*//.*|"\n\s*"', "", code))


def doctor_entries(code):
    """Returns the statements that report a finding with another verdict than ok."""
    calls = re.findall(rf'(?<!void )\badd(?:_error)?\((?:{STRING}|[^";])*', code)
    return [call for call in calls if set(re.findall(r"Verdict::(\w+)", call)) != {"kOk"}]


def entries_by_source():
    """Returns the entries that each table of inventory.toml must cover."""
    pages = {str(path.relative_to(DOCS)): manual_entries(path.read_text(),
                                                         path.stem == "troubleshooting")
             for path in DOCS.rglob("*.md")}
    readiness = re.search(r"checks = \{.*?\}\};", code_of("walrus/node/admin/admin_documents.cc"))
    names = r'\{"([a-z_:]+)"'
    return {
        **{page: entries for page, entries in pages.items() if entries},
        "alerts": list(RULES),
        "doctor": doctor_entries(code_of("walrus/client/cli/**/doctor*.cc")),
        # Doctor passes these messages of the broker on.
        "readiness-checks": re.findall(names, readiness[0]),
        "security-warnings": re.findall(names, code_of("walrus/node/config/security_warnings.cc")),
        "capacity-limits": re.findall(r"(?<!sample\(\{)" + names,
                                      code_of("walrus/node/admin/limit_usage.cc")),
    }


def tests_by_program():
    """Returns the names of the tests in each Python program that CTest runs."""
    folder = ROOT / "walrus/tests"
    registered = re.findall(r"\w+", "".join(
        path.read_text() for path in folder.rglob("CMakeLists.txt")))
    tests = {}
    for path in folder.glob("*/*_test.py"):
        if path.stem in registered:
            program = f"{path.parent.name}/{path.stem}".removeprefix("remedies/")
            tests[program.removesuffix("_test")] = re.findall(r"def test_(\w+)", path.read_text())
    return tests


def problems(inventory, sources, tests):
    """Yields a message for each entry without a line, and for each line that is out of date."""
    for source in sorted(inventory.keys() | sources.keys()):
        entries, covered = set(sources.get(source, ())), set()
        for key, value in inventory.get(source, {}).items():
            matches = entries & {key} or {entry for entry in entries if key in entry}
            covered |= matches
            if len(matches) != 1:
                yield f"[{source}] '{key}' matches {len(matches)} entries instead of one"
            references, _, reason = value.partition("untested:")
            if not references.strip() and not reason.strip():
                yield f"[{source}] '{key}' has neither a test nor a reason"
            for reference in references.split():
                program, _, part = reference.partition(":")
                if sum(part in name for name in tests.get(program, ())) != 1:
                    yield f"[{source}] '{reference}' does not name exactly one test"
        for entry in sorted(entries - covered):
            yield f"[{source}] inventory.toml has no line for: {entry}"
