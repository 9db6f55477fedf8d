#!/usr/bin/env python3
"""Runs the lab of three sites on the programs in dist/. Arguments are those of Tests/System/SiteLab/lab.py."""

import subprocess
import sys

from support import ROOT, packed, run, workplace

with workplace() as folder:
    run("tar", "-xzf", packed(".tar.gz"), "-C", folder, "--strip-components=1")
    sys.exit(subprocess.run([ROOT / "Tests/System/SiteLab/lab.py", "--bin", folder / "bin", *sys.argv[1:]]).returncode)
