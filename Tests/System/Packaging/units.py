#!/usr/bin/env python3
"""systemd finds the units valid and hardened, and the settings that they need are shipped."""

import re

from support import ROOT, check, run, workplace

with workplace() as work:
    for unit in (ROOT / "packaging/systemd").iterdir():
        # `verify` wants the programs to be installed.
        (work / unit.name).write_text(re.sub(r"=/usr/bin/(apus|shop) ", "=/bin/true ", unit.read_text()))
    # A misspelt key is only a warning, and other units of the machine may have their own.
    said = run("sh", "-c", 'systemd-analyze verify --man=no "$@" 2>&1', "sh", *work.iterdir())
    check("apus-" not in said, f"the units are valid {said}".strip())
    for unit in sorted(work.glob("*.service")):
        report = run("systemd-analyze", "security", "--offline=true", "--threshold=30", unit)
        exposure = re.search(r"Overall exposure.*: ([\d.]+)", report)[1]
        settings = re.findall(r"EnvironmentFile=/etc/apus/(.*)", unit.read_text())
        check(all((ROOT / "packaging/settings" / name).exists() for name in settings),
              f"{unit.name} has its settings, and an exposure of {exposure}")
