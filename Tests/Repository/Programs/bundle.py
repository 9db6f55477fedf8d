#!/usr/bin/env python3
"""Stands in for the test bundle in the tests of scripts/test and scripts/prove.

Every module has the test `S/passes()`. The file `tests.txt` adds more tests and suites, one per line, each followed by its tags.
The name of a test says how it ends. Every test that starts is recorded in `.build/calls`.
"""

import json
import os
import re
import shutil
import signal
import sys
from pathlib import Path


def option(name):
    return sys.argv[sys.argv.index(name) + 1]


def emit(**payload):
    with open(option("--event-stream-output-path"), "a") as events:
        print(json.dumps({"payload": {"instant": {"absolute": 0}, "issue": {"isKnown": False}, **payload}}), file=events)


declared = {f"{path.name}.S/passes()": [] for path in Path("Tests").glob("*/*Tests")}
declared |= {name: tags for name, *tags in (line.split(" .") for line in Path("tests.txt").read_text().splitlines())}
identifiers = {name: name + "/S.swift:1:1" for name in declared if name.endswith(")")}
if "--list-tests" in sys.argv:
    for name, tags in declared.items():
        emit(id=identifiers.get(name, name), kind="function" if name in identifiers else "suite", _tags=["." + tag for tag in tags])
    sys.exit()

status = 0
for name, identifier in identifiers.items():
    if not re.search(option("--filter"), identifier) or name.endswith("skips()"):
        continue
    variables = [os.environ.get(variable, "") for variable in ("APUS_TIER", "APUS_PROVE", "APUS_SEED_OFFSET", "APUS_SEED")]
    Path(".build").mkdir(exist_ok=True)
    with open(".build/calls", "a") as calls:
        print(name, *filter(None, variables), "in", Path(sys.argv[0]).parent.name, file=calls)
    emit(kind="testStarted", testID=identifier)
    if name.endswith("crashes()"):
        os.kill(os.getpid(), signal.SIGKILL)
    if name.endswith("fails()") or (name.endswith("startsServer()") and not shutil.which("server")):
        print(f"✘ Test {name} recorded an issue with 1 argument seed → 17 at S.swift:1:1", flush=True)
        emit(kind="issueRecorded", testID=identifier)
        status = 1
    emit(kind="testEnded", testID=identifier)
sys.exit(status)
