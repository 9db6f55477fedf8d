#!/usr/bin/env python3
"""Three sites of the shop take orders through faults; then the books of all are checked. Needs root.

Each site has a network namespace, a control plane, the shop and `apus dns`. A seed chooses the order of the faults, their victims
and their timing. Nothing outside the lab's namespaces is changed, and all of it ends with this process."""

import argparse
import os
import random
import shutil
import sys
import time
import traceback
from pathlib import Path

sys.dont_write_bytecode = True
import verdict
import walk
from faults import FAULTS
from network import Network, isolate
from scene import Scene
from sites import Site, audit
from support import NAMES, Failure, eventually, now, say, side_by_side
from times import Times

ORDERS_IN_EACH_FAULT = 3


def suffer(scene, name, victim, dice, seconds):
    """One fault, from health to health. A logout and a setting that are made during it must reach all sites after it."""
    token = scene.new_session()
    scene.move_customers_near(victim)
    time.sleep(dice.uniform(0, 1))
    say(f"{name}: {victim.name}")
    scene.crowd.next_rush()
    fault = FAULTS[name](scene, victim, dice)
    site, began = dice.choice(next(fault)), now()
    scene.page_size += 1
    site.change_setting("order/max_page", scene.page_size)
    # A site whose clock is off refuses the token.
    scene.log_out(token, scene.others(site)[0] if name == "clock" else site)
    end = began + dice.uniform(0.5, 1) * seconds
    eventually(lambda: now() > end and len(scene.diary.confirmed_since(began)) >= ORDERS_IN_EACH_FAULT, f"orders during {name}")
    say(f"    {len(scene.diary.confirmed_since(began))} orders were confirmed in the next {now() - began:.1f} s")
    next(fault, None)
    began = now()
    scene.heal()
    scene.times.add(name, "all is as before, once the fault has ended", now() - began)
    scene.await_setting("order/max_page", scene.page_size)
    scene.await_token(token, 401)


def play(seed, folder, network, times, arguments):
    dice = random.Random(seed)
    plan = [(name, dice.choice(NAMES)) for name in dice.sample(arguments.faults, len(arguments.faults))]
    say(f"seed {seed}")
    scene = Scene(seed, folder, network, times, doubled=[victim for name, victim in plan if name == "node"],
                  with_members=[victim for name, victim in plan if name == "leader"])
    scene.open()
    for name, victim in plan:
        suffer(scene, name, scene.sites[NAMES.index(victim)], dice, arguments.seconds)
    eventually(lambda: scene.diary.refusals_for_stock, "a product is sold out")
    scene.crowd.leave()
    orders = verdict.final_orders(scene.diary, scene.sites)
    side_by_side(Site.stop, scene.sites)
    verdict.judge(scene.diary, orders, audit([site.data for site in scene.sites]), scene.losses)
    say("the audit over all sites finds the books right")


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, metavar="FOLDER", help="with apus and shop")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], metavar="N")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS), metavar="FAULT", help=" ".join(FAULTS))
    parser.add_argument("--seconds", type=float, default=6, help="the longest that a fault lasts after the switch (6)")
    parser.add_argument("--limits", action="store_true", help="fail if a switch takes longer than its limit")
    parser.add_argument("--walk", choices=walk.VARIANTS, help="instead of faults, follow docs/shop/one-to-three-sites.md")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="a new folder for data and logs, which are otherwise in memory")
    arguments = parser.parse_args()
    for program in ("apus", "shop"):
        if not os.access(arguments.bin / program, os.X_OK):
            parser.error(f"--bin: there is no {program} in {arguments.bin}")
    if arguments.keep and arguments.keep.exists():
        parser.error(f"--keep: {arguments.keep} exists")
    return arguments


def main():
    arguments = parse()
    path = f"{arguments.bin.resolve()}:{os.environ['PATH']}"
    # Neither a proxy nor the caller's settings may reach the programs.
    os.environ.clear()
    os.environ["PATH"] = path
    memory = isolate()
    root, times = arguments.keep.resolve() if arguments.keep else memory, Times()
    network = Network(arguments.seeds[0])
    try:
        for seed in arguments.seeds:
            folder = root / f"seed-{seed}"
            (folder / "logs").mkdir(parents=True)
            walk.follow(arguments.walk, folder, network) if arguments.walk else play(seed, folder, network, times, arguments)
            if not arguments.keep:
                shutil.rmtree(folder)
        if times.rows:
            print(f"\n{times.table(list(FAULTS))}")
        if arguments.limits:
            times.check()
    except Exception as error:
        for log in sorted(folder.glob("logs/*")):
            lines = [line[:400] for line in log.read_text(errors="replace").splitlines()[-6:]]
            print(f"--- {log.name}", *lines, sep="\n")
        print(f"FAILED with seed {seed}: {error if isinstance(error, Failure) else traceback.format_exc()}")
        return 1
    return 0


if __name__ == "__main__":
    status = main()
    sys.stdout.flush()
    # Without waiting for threads.
    os._exit(status)
