#!/usr/bin/env python3
"""Follows the upgrade steps of docs/operations/upgrading.md and CHANGELOG.md under load, and checks that no acknowledged write is lost.

It needs root, and runs in the namespaces of Tests/System/SiteLab, so it changes nothing outside them, and all its processes end with it.
"""

import argparse
import functools
import os
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / "SiteLab"))
import compensation  # noqa: E402
import control_plane  # noqa: E402
import mesh  # noqa: E402
import shop  # noqa: E402
import stateless  # noqa: E402
import three_sites  # noqa: E402
import tickets  # noqa: E402
from network import Network, isolate  # noqa: E402
from rollout import Release, Rollout, programs_of  # noqa: E402
from support import Failure  # noqa: E402

SCENARIOS: dict[str, Callable[[Rollout, Path, Network], None]] = {
    "control-plane": control_plane.upgrade,
    "shop": shop.upgrade,
    "shop-compensation": compensation.compensate,
    "shop-mesh": functools.partial(shop.upgrade, flags=("--mesh",)),
    "shop-postgres": functools.partial(shop.upgrade, on_postgres=True),
    "tickets": tickets.upgrade,
    "tickets-postgres": functools.partial(tickets.upgrade, on_postgres=True),
    "deploy": tickets.deploy,
    "deploy-postgres": functools.partial(tickets.deploy, on_postgres=True),
    "stateless": stateless.survive,
    "mesh": mesh.upgrade,
    "sites": three_sites.upgrade,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenario", choices=SCENARIOS)
    for name in "--old", "--new":
        parser.add_argument(name, type=Path, required=True, metavar="DIRECTORY", help="an unpacked package, or a directory of programs")
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY", help="a new directory for data and logs, which are otherwise in memory")
    arguments = parser.parse_args()
    needed = ["apus", "tickets" if arguments.scenario.startswith(("tickets", "deploy", "stateless")) else "shop"]
    for programs in programs_of(arguments.old), programs_of(arguments.new):
        if not all(os.access(programs / program, os.X_OK) for program in needed):
            parser.error(f"{programs} lacks {' or '.join(needed)}")
    if arguments.keep and arguments.keep.exists():
        parser.error(f"--keep: {arguments.keep} exists")
    old, new = Release(arguments.old), Release(arguments.new)
    if old.version == new.version and arguments.scenario != "stateless":
        parser.error(f"both packages are {old.version}")
    # Neither a proxy nor the caller's settings may reach the programs. Everything begins with the old ones.
    path = f"{old.programs}:{os.environ['PATH']}"
    os.environ.clear()
    os.environ["PATH"] = path
    memory = isolate()
    directory = arguments.keep.resolve() if arguments.keep else memory / "upgrade"
    (directory / "logs").mkdir(parents=True)
    os.environ["TMPDIR"] = str(memory)
    rollout = Rollout(old, new)
    try:
        SCENARIOS[arguments.scenario](rollout, directory, Network(1))
    except Exception as error:
        for log in sorted(directory.glob("logs/*")):
            print(f"--- {log.name}", *(line[:400] for line in log.read_text(errors="replace").splitlines()[-6:]), sep="\n")
        print(f"FAILED: {error if isinstance(error, Failure) else traceback.format_exc()}")
        return 1
    print(f"\n{arguments.scenario} passed, from {old.version} to {new.version}, with {rollout.restarts} restarts")
    for load in rollout.loads:
        print(f"  {load.name}: {load.acknowledged} acknowledged, {load.failed} failed")
    return 0


if __name__ == "__main__":
    status = main()
    sys.stdout.flush()
    # Exit without waiting for threads.
    os._exit(status)
