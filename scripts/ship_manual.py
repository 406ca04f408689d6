#!/usr/bin/env python3
"""Copies the manual for a package: README.md, walrus/docs, harness/docs and what they link to.

    ship_manual.py REPOSITORY DESTINATION

The copy keeps the layout of the repository, so that relative links work.  A link to a directory
brings the directory's README.md, or else its files.  Fails if the target of a link is missing.
"""

import os
import re
import shutil
import sys
from pathlib import Path
from urllib.parse import unquote

# Inline links and images, reference definitions, and HTML attributes.
LINK = re.compile(r"""\]\(([^)\s]+)|^\[[^\]]+\]:\s+(\S+)|\b(?:src|srcset|href)="([^"]+)""",
                  re.MULTILINE)
CODE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`", re.MULTILINE | re.DOTALL)


def link_targets(page: Path) -> list[Path]:
    """Returns the paths that the relative links of a Markdown page point to."""
    links = ("".join(groups) for groups in LINK.findall(CODE.sub("", page.read_text())))
    paths = (unquote(link.partition("#")[0]) for link in links if not re.match(r"\w+:", link))
    return [Path(os.path.normpath(page.parent / path)) for path in paths if path]


def manual_files(root: Path) -> set[Path]:
    """Returns the files of the manual.  Raises FileNotFoundError for a broken link."""
    pending = [root / "README.md", root / "LICENSE", *root.glob("walrus/docs/**/*"),
               *root.glob("harness/docs/**/*")]
    seen: set[Path] = set()
    while pending:
        path = pending.pop()
        if path in seen:
            continue
        seen.add(path)
        if path.is_dir():
            readme = path / "README.md"
            pending += [readme] if readme.exists() else path.iterdir()
        elif path.suffix == ".md":
            for target in link_targets(path):
                if not target.exists() or not target.is_relative_to(root):
                    raise FileNotFoundError(f"{path} links to {target}, which is not in {root}")
                pending.append(target)
    return {path for path in seen if path.is_file()}


def ship(root: Path, destination: Path) -> None:
    for path in manual_files(root):
        copy = destination / path.relative_to(root)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        ship(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
    except FileNotFoundError as error:
        sys.exit(f"ship_manual.py: {error}")
