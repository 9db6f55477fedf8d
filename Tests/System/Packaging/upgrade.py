#!/usr/bin/env python3
"""Upgrades running systems under load, from the package of the previous release to that in dist/. Needs root.

The other arguments are those of Upgrade/scenarios.py. Without any, it only builds the old package, which takes as long as `make package`.
"""

import argparse
import os
import shutil
import subprocess
import sys
from pathlib import Path

from support import ROOT, packed, run, workplace

# Version 0.3.0.
OLD_COMMIT: str = "5c61a155"
OLD_TICKETS: Path = ROOT / f".build/upgrade/{OLD_COMMIT}-tickets"


def build_tickets(sources: Path) -> Path:
    """Builds the example, which is in no package. With the flags of scripts/package, the two share their object files."""
    run(sources / "scripts/build", "--configuration", "release", "--static-swift-stdlib", "-debug-info-format", "none", "--product", "tickets",
        cwd=sources)
    return sources / ".build/release/tickets"


def old_archive() -> Path:
    """Returns the package of the old commit, which its own script builds once, and leaves its example in OLD_TICKETS."""
    cached = ROOT / f".build/upgrade/{OLD_COMMIT}.tar.gz"
    if not cached.exists() or not OLD_TICKETS.exists():
        sources = cached.with_name(OLD_COMMIT)
        sources.mkdir(parents=True, exist_ok=True)
        run("bash", "-o", "pipefail", "-c", 'git archive "$1" | tar -x -C "$2"', "bash", OLD_COMMIT, sources, cwd=ROOT)
        if subprocess.call([sources / "scripts/package"], env=os.environ | {"APUS_COMMIT": OLD_COMMIT}):
            sys.exit(f"FAILED to build the package of {OLD_COMMIT} in {sources}")
        build_tickets(sources).rename(OLD_TICKETS)
        next(sources.glob("dist/apus_*.tar.gz")).rename(cached)
        shutil.rmtree(sources)
    return cached


def unpack(archive: Path, directory: Path) -> Path:
    directory.mkdir()
    run("tar", "-xzf", archive, "-C", directory, "--strip-components=1")
    return directory


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", metavar="DIRECTORY", help=f"an unpacked package or a directory of programs, instead of those of {OLD_COMMIT}")
    parser.add_argument("--new", metavar="DIRECTORY", help="the same, instead of the package in dist/")
    arguments, others = parser.parse_known_args()
    if not others:
        print(f"the old package is {arguments.old or old_archive()}")
        return 0
    with workplace() as work:
        new = arguments.new or unpack(packed(".tar.gz"), work / "new")
        old = arguments.old or unpack(old_archive(), work / "old")
        if any(word.startswith("tickets") for word in others):
            if not arguments.new:
                shutil.copy(build_tickets(ROOT), work / "new/bin/tickets")
            if not arguments.old:
                shutil.copy(OLD_TICKETS, work / "old/bin/tickets")
        return subprocess.call([Path(__file__).with_name("Upgrade") / "scenarios.py", "--old", old, "--new", new, *others])


if __name__ == "__main__":
    sys.exit(main())
