#!/usr/bin/env python3
"""The healer on `shop cluster` under load; RESULTS.md says what the columns mean.

matrix        injects each fault with the healer at the level act
busy          injects the first few faults while another process keeps one core busy
connections   exhausts the connections of a database, which the healer answers by scaling (needs PostgreSQL)
shed          the same, with a playbook that sheds load

The exit status is 1 if a fault spoils visits and does not get the right cause, if it ends worse than without a healer, if
the remediation that it is there to exercise is not verified, or if an action hits a healthy instance. `busy` checks only the last.

A fault ends worse if more of the visits in its last 8 s are bad with the healer than without, by a one-sided Fisher test at 5 %.
A fault is repeated without a healer only where that can change the verdict, unless --baseline is given.
"""

import argparse
import collections
import contextlib
import http.client
import itertools
import json
import math
import os
import queue
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from typing import Any, NamedTuple

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import HERE
from Data.sql.run import postgres

SECRET: str = "a-secret-that-guards-only-the-benchmark"
# The services whose instances can replace each other. A partition has one owner, which the healer leaves alone.
SERVICES = ["auth", "user"]
# The components whose admission of calls a bad setting breaks.
CALLED: list[str] = ["cart", "inventory", "order", "payment", "user"]
SETTING, DEPLOY, CRASHING_DEPLOY = "bad setting", "bad deploy", "crashing deploy"
AUTH_DISK, USER_DELAY, ZONE_DELAY = "slow auth disk", "user delay", "zone delay"
# The seed draws the order and the targets of these.
FAULTS = {
    "kill": "kill", "pause": "pause", "cut": "cut", "one-way cut": "{cut: inbound}", "delay 400 ms": "{delay: 400ms}",
    "loss 40 %": "{loss: 40%}", "full disk": "disk-full", "disk 700 ms slower": "{disk-slow: 700ms}",
    "clock +2 h": "{clock: +2h}", "memory +512 MiB": "{memory: 512MiB}", "CPU, 1 thread": "{cpu: 1}", SETTING: "",
}
# What a bad release does before it runs the real program. The first gets ready, and then cannot write to any file.
RELEASES = {DEPLOY: "trap '' XFSZ; (sleep 4; prlimit --pid $$ --fsize=0) &", CRASHING_DEPLOY: "exit 1"}
FAULT_SECONDS, LONG_FAULT_SECONDS, LAST_SECONDS, WARM_SECONDS, PATIENCE = 18, 24, 8, 16, 2
BUSY_FAULTS, BUSY_IDLE_SECONDS = 4, 40
SIGNIFICANCE = 0.05
# The standard playbooks, with budgets and durations that allow for a fault every half minute. A drain outlasts its fault, as
# the standard five minutes would. Instances of the auth service are ejected instead.
PLAYBOOKS = """playbooks:
- {name: roll-back, do: roll-back, budget: {times: 3, per: 20s}}
- {name: eject, do: eject, when: {services: [auth]}, budget: {times: 3, per: 20s}, undo_after: 16s}
- {name: drain, do: drain, when: {services: [gateway, user]},
   budget: {times: 3, per: 20s, at_once: 2}, undo_after: 12s}
- {name: restart, do: restart, budget: {times: 3, per: 20s}}
- {name: fail-over, do: fail-over, budget: {times: 3, per: 20s}, undo_after: 16s}
"""
SHED_PLAYBOOKS = """standard: false
playbooks:
- name: shed
  when: {cause: [service, instance]}
  do: {shed: {setting: 'resilience/${service}-host', value: '{"rateLimit": {"permits": 14}}'}}
"""


class Fault(NamedTuple):
    name: str
    # The service that has the fault, and the instances if it does not affect all.
    service: str
    instances: tuple[str, ...] = ()
    chaos: str = ""
    # The beginning of the action that must be verified.
    remediation: str = ""

    @property
    def cause(self) -> tuple[str, str]:
        """The kind and the subject of the right cause."""
        if self.name == SETTING:
            return "setting", f"resilience/{self.service}-host"
        if len(self.instances) == 1:
            return "instance", self.instances[0]
        return "deploy" if self.name in RELEASES else "service", self.service

    @property
    def seconds(self) -> int:
        return LONG_FAULT_SECONDS if self.remediation else FAULT_SECONDS


def call(url, method, path, body=None, headers=(), timeout=PATIENCE):
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=timeout)
    with contextlib.closing(connection):
        connection.request(method, path, body and json.dumps(body), {"content-type": "application/json", **dict(headers)})
        response = connection.getresponse()
        text = response.read()
    if response.status >= 400:
        raise OSError(f"{method} {path}: {response.status} {text[:200]}")
    return json.loads(text) if text else None


def until(condition, seconds):
    end = time.time() + seconds
    while not (found := condition()) and time.time() < end:
        time.sleep(0.2)
    return found


class Cluster:
    def __init__(self, programs, folder, flags):
        self.apus, self.folder, self.data = os.path.join(programs, "apus"), folder, os.path.join(folder, "data")
        # A deploy replaces this copy.
        self.program, self.release = os.path.join(folder, "shop"), os.path.join(folder, "release", "shop")
        os.mkdir(os.path.dirname(self.release))
        shutil.copy(os.path.join(programs, "shop"), self.release)
        os.link(self.release, self.program)
        for library in (f"{programs}/libApusFaults.so", f"{programs}/../lib/apus/libApusFaults.so"):
            if os.path.exists(library):
                shutil.copy(library, folder)
        # The receiver writes down when it was told what.
        told = ["sh", "-c", f'printf "%s %s\\n" $(date +%s.%N) "$(tr -d "\\n")" >> {folder}/told']
        receivers = {"route": {"receiver": "people", "group_by": ["alertname", "incident", "event", "text"], "group_wait": "0s"},
                     "receivers": [{"name": "people", "command_configs": [{"command": told, "send_resolved": False}]}]}
        environment = dict(os.environ, OTEL_TRACES_SAMPLER_ARG="0.05", OTEL_METRIC_EXPORT_INTERVAL="1000", APUS_ZONES="west,east",
                           APUS_SECRET=SECRET, APUS_RECEIVERS=self.file("receivers.yml", json.dumps(receivers)))
        with open(self.file("output", ""), "w", encoding="utf-8") as output:
            self.process = subprocess.Popen(
                [self.program, "cluster", "--port", "0", "--console", "0", "--chaos", "--data", self.data, "--apus", self.apus,
                 *flags], stdout=output, stderr=output, env=environment)

    def open(self, buyers, spared, favors_console):
        until(lambda: "Ctrl-C" in self.read("output") or self.process.poll() is not None, 120)
        output = self.read("output")
        if "Ctrl-C" not in output:
            sys.exit(f"the cluster did not open: {output}")
        self.doors = re.findall(r"gateway-\d +process \d+ +(\S+)", output)
        self.dashboard = re.search(r"dashboard-1 +process \d+ +(\S+)", output)[1]
        for service in spared:
            self.command("scale", service, "1")
        for thread in os.listdir(f"/proc/{self.process.pid}/task") if favors_console else []:
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PROCESS, int(thread), os.getpriority(os.PRIO_PROCESS, 0) - 8)
        self.set("user/scrypt_log2_n", 10)
        self.set("user/scrypt_p", 1)
        self.buyers = queue.Queue()
        for number in range(buyers):
            account = {"email": f"buyer{number}@example.com", "password": "swifts sleep aloft"}
            call(self.doors[0], "POST", "/users", {"name": "Ada", **account}, timeout=30)
            self.buyers.put(account)

    def command(self, *words: str) -> str:
        return subprocess.run([self.apus, *words, "--data", self.data], stdout=subprocess.PIPE, text=True, check=True).stdout

    def revision(self, service: str) -> str:
        return json.loads(self.command("ps", service, "--json"))[0]["revision"]

    def install(self, script: str | None) -> None:
        """Replaces the program with a script, or with the real one."""
        if script is None:
            os.link(self.release, os.path.join(self.folder, "next"))
        else:
            os.chmod(self.file("next", script), 0o700)
        os.replace(os.path.join(self.folder, "next"), self.program)

    def file(self, name, text):
        with open(os.path.join(self.folder, name), "w", encoding="utf-8") as file:
            file.write(text)
        return file.name

    def read(self, name):
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.folder, name), encoding="utf-8") as file:
            return file.read()
        return ""

    def set(self, setting, value):
        call(self.dashboard, "DELETE" if value is None else "PUT", f"/internal/settings/{setting}",
             value and {"value": value}, {"Apus-Secret": SECRET}, timeout=30)

    def story(self, since):
        """The lines of the healer's audit log, with times in seconds after `since`."""
        lines = [json.loads(line) for line in self.read("data/console/healer/audit.jsonl").split("\n")[:-1]]
        events = [dict(line["event"], time=line["event"]["time"] / 1000 - since, causes=line.get("causes")) for line in lines]
        return [event for event in events if event["time"] >= 0]

    def told(self, since, event=r"\w+"):
        lines = [line for line in self.read("told").splitlines() if re.search(rf'"event" ?: ?"{event}"', line)]
        return min((moment - since for line in lines if (moment := float(line.split()[0])) >= since), default=None)

    def is_calm(self):
        story = self.story(0)
        kinds = [event["kind"] for event in story]
        drains = [event["kind"] for event in story if event["text"].startswith(("drain ", "eject ", "fail over "))]
        if kinds.count("seen") > kinds.count("ended") or drains.count("acted") > drains.count("undone"):
            return False
        return not re.search("unready|starting|waiting|stopping", self.command("ps"))


@contextlib.contextmanager
def cluster(arguments, level, flags=(), playbooks=None, buyers=32, spared=("dashboard",)):
    with tempfile.TemporaryDirectory() as folder:
        flags = [*flags, *(["--heal", level] if level else [])]
        if level and playbooks:
            with open(os.path.join(folder, "playbooks.yml"), "w", encoding="utf-8") as file:
                file.write(playbooks)
            flags += ["--playbooks", file.name]
        shop = Cluster(arguments.programs, folder, flags)
        try:
            shop.open(buyers, spared, arguments.favor_console)
            yield shop
        finally:
            # Its processes end with it.
            shop.process.kill()
            shop.process.wait()
            time.sleep(1)
            if arguments.keep:
                kept = os.path.join(arguments.keep, f"{arguments.case}-{time.strftime('%H%M%S')}")
                shutil.copytree(os.path.join(shop.data, "logs"), kept)
                shutil.copy(os.path.join(folder, "output"), kept)


class Visits(collections.namedtuple("Visits", "bad total")):
    def __str__(self):
        return f"{self.bad} of {self.total}"


class Load:
    """Visits begin at `rate` a second, however slow the shop is. One is bad if it fails or takes longer than PATIENCE."""

    def __init__(self, visit, rate):
        self.visit, self.rate, self.outcomes, self.is_over = visit, rate, [], False

    def __enter__(self):
        threading.Thread(target=self.run, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.is_over = True

    def run(self):
        due, number = time.time(), 0
        while not self.is_over:
            threading.Thread(target=self.one, args=(number,), daemon=True).start()
            due, number = due + 1 / self.rate, number + 1
            time.sleep(max(0, due - time.time()))

    def one(self, number):
        outcome = [time.time(), False]
        self.outcomes.append(outcome)
        with contextlib.suppress(OSError, http.client.HTTPException, queue.Empty):
            outcome[1] = self.visit(number) and time.time() - outcome[0] <= PATIENCE

    def visits(self, start, end):
        outcomes = [is_good for began, is_good in self.outcomes if start <= began < end]
        return Visits(outcomes.count(False), len(outcomes))

    def last_bad(self, start, end):
        moments = [began - start for began, is_good in self.outcomes if start <= began < end and not is_good]
        return f"{max(moments):.1f} s" if moments else "none"


def purchase(shop, number):
    door, account, end = shop.doors[number % 2], shop.buyers.get_nowait(), time.time() + PATIENCE
    try:
        buyer = {"authorization": f"Bearer {call(door, 'POST', '/auth/login', account)['access_token']}"}
        call(door, "POST", "/cart", {"product_id": "sky-notebook", "quantity": 1}, buyer)
        order = call(door, "POST", "/orders", {"card_number": "4242424242424242"}, {**buyer, "idempotency-key": uuid.uuid4().hex})
        while order["status"] == "pending" and time.time() < end:
            time.sleep(0.3)
            order = call(door, "GET", f"/orders/{order['id']}", headers=buyer)
        return order["status"] == "confirmed"
    finally:
        shop.buyers.put(account)


def deploy(shop: Cluster, fault: Fault) -> float:
    before, start = shop.revision(fault.service), time.time()
    shop.install(f"""#!/bin/sh
case "$*" in "run {fault.service}") {RELEASES[fault.name]}
;; esac
exec {shlex.quote(shop.release)} "$@"
""")
    shop.command("restart", fault.service)
    time.sleep(fault.seconds)
    shop.install(None)
    if shop.revision(fault.service) != before:
        shop.command("rollback", fault.service, "--to", before)
    return start


def inject(shop: Cluster, fault: Fault) -> float:
    """Returns when the fault is over, with the time at which it began."""
    if fault.name in RELEASES:
        return deploy(shop, fault)
    if fault.name == SETTING:
        start = time.time()
        shop.set(fault.cause[1], {"deadlineMilliseconds": 1})
        time.sleep(fault.seconds)
        shop.set(fault.cause[1], None)
        return start
    # The steady state always holds, so that the fault runs its full time with and without the healer.
    experiment = shop.file("experiment.yml", f"""steady: {{probes: [{{command: ["true"]}}], every: 1s}}
fault: {fault.chaos}
radius: {{instances: [{", ".join(fault.instances)}]}}
end: {{after: {fault.seconds}s, recovery: 10ms}}
""")
    with subprocess.Popen([shop.apus, "chaos", experiment, "--data", shop.data], stdout=subprocess.PIPE, text=True) as chaos:
        lines = [(time.time(), line) for line in chaos.stdout]
    if chaos.returncode > 2:
        sys.exit(f"apus chaos failed: {lines}")
    return [moment for moment, line in lines if fault.instances[0] in line][1]


Outcome = collections.namedtuple("Outcome", "visits last_visits last_bad story told")


def misdirected(story: list[dict[str, Any]], fault: Fault | None) -> list[str]:
    """Returns the actions that hit something other than the fault. Adding instances hits nothing."""
    def is_right(event: dict[str, Any]) -> bool:
        if fault is not None and event["text"].startswith("fail over "):
            zone = "west" if fault.instances and int(fault.instances[0][-1]) % 2 else "east"
            return bool(fault.instances) and event["subject"] == fault.service and f"zone {zone}" in event["text"]
        if fault is not None and fault.name in RELEASES:
            return event["subject"].split("-")[0] == fault.service
        return fault is not None and event["subject"] in (fault.cause[1], *fault.instances)

    return [event["text"] for event in story if event["kind"] == "acted" and not event["text"].startswith("scale ") and not is_right(event)]


def series(arguments: argparse.Namespace, level: str | None, plan: list[Fault], idle: int = 0) -> tuple[dict[Fault, Outcome], list[str]]:
    """Returns the outcome of each fault, and the misdirected actions of the whole run."""
    outcomes: dict[Fault, Outcome] = {}
    with cluster(arguments, level, playbooks=PLAYBOOKS) as shop, Load(lambda n: purchase(shop, n), arguments.rate) as load:
        # The detectors need the second half to learn.
        time.sleep(idle + (WARM_SECONDS if level else WARM_SECONDS / 2))
        wrong = misdirected(shop.story(0), None)
        print(f"before the first fault: {load.visits(0, time.time() - PATIENCE)} bad", file=sys.stderr)
        for event in shop.story(0):
            print(f"  {event['kind']}: {event['text'][:arguments.width]}", file=sys.stderr)
        for fault in plan:
            began = time.time()
            if fault.name == ZONE_DELAY:
                shop.command("scale", fault.service, "4", "--wait", "60s")
            start = inject(shop, fault)
            time.sleep(PATIENCE + 0.5)
            until(lambda: shop.is_calm() and load.visits(time.time() - 3, time.time() - 1).bad == 0, 20)
            if fault.name == ZONE_DELAY:
                shop.command("scale", fault.service, "2", "--wait", "60s")
            end = start + fault.seconds
            outcome = Outcome(load.visits(start, end), load.visits(end - LAST_SECONDS, end), load.last_bad(start, end),
                              shop.story(start), shop.told(start))
            outcomes[fault] = outcome
            wrong += misdirected(shop.story(began), fault)
            print(f"healer {level or 'off'}: {fault.name} on {fault.cause[1]}: {outcome.visits} bad, at the end {outcome.last_visits}",
                  file=sys.stderr)
            for event in shop.story(began):
                print(f"  {event['time'] + began - start:5.1f} s  {event['kind']}: {event['text'][:arguments.width]}", file=sys.stderr)
    return outcomes, wrong


def seconds(value):
    return "no" if value is None else f"{value:.1f} s"


def fisher(on, off):
    """One-sided: the chance that `on` gets this many of all bad visits or more, if the healer makes no difference."""
    bad, total = on.bad + off.bad, on.total + off.total
    ways = sum(math.comb(bad, count) * math.comb(total - bad, on.total - count) for count in range(on.bad, min(bad, on.total) + 1))
    return ways / math.comb(total, on.total)


def pair(on, off):
    """With p wherever the healer has the larger share of bad visits."""
    is_more = on.bad * off.total > off.bad * on.total
    return f"{on} / {off}" + (f" (p = {fisher(on, off):.3f})" if is_more else "")


def draw_plan(arguments: argparse.Namespace, seed: int) -> list[Fault]:
    draw = random.Random(seed)
    plan = [Fault(name, service, () if name == SETTING else (f"{service}-{draw.randint(1, 2)}",), FAULTS[name])
            for name in draw.sample(list(FAULTS), len(FAULTS)) for service in [draw.choice(CALLED if name == SETTING else SERVICES)]]
    zoned, first = draw.choice(SERVICES), draw.randint(1, 2)
    plan += [
        Fault(AUTH_DISK, "auth", ("auth-1",), "{disk-slow: 700ms}", "eject"),
        Fault(USER_DELAY, "user", ("user-1",), "{delay: 400ms}", "drain"),
        Fault(ZONE_DELAY, zoned, (f"{zoned}-{first}", f"{zoned}-{first + 2}"), "{delay: 400ms}", "fail over"),
        *(Fault(name, service, remediation="roll back the deploy") for name, service in zip(RELEASES, draw.sample(SERVICES, 2))),
    ]
    chosen = [fault for fault in plan if re.search(arguments.only, fault.name)]
    if not chosen:
        sys.exit(f"--only: '{arguments.only}' matches none of: {'; '.join(fault.name for fault in plan)}")
    return chosen


def right_cause(fault: Fault, outcome: Outcome) -> float | None:
    """Returns when the right cause was first among the top two."""
    return next((event["time"] for event in outcome.story if event["kind"] == "cause" and event["time"] <= fault.seconds
                 and fault.cause in [(cause["kind"], cause["subject"]) for cause in event["causes"][:2]]), None)


def report(fault: Fault, on: Outcome, off: Outcome | None) -> list[str]:
    """Prints a row of the table, and returns the goals that the fault misses."""
    during = [event for event in on.story if event["time"] <= fault.seconds]
    named = next((event["subject"] for event in during if event["kind"] == "cause"), "none")
    seen = next((event["time"] for event in during if event["kind"] in ("seen", "cause")), None)
    # What is verified before any action belongs to the fault before.
    # A deploy does not end by itself, so a rollback that began in time counts however long its rollout takes.
    window = on.story if fault.name in RELEASES and any(event["kind"] == "acted" for event in during) else during
    verified = [event for event in itertools.dropwhile(lambda event: event["kind"] != "acted", window) if event["kind"] == "helped"]
    actions = ", ".join(f"{event['text'].split(' (')[0]} at {event['time']:.1f} s" for event in on.story if event["kind"] == "acted")
    right = right_cause(fault, on)
    visits = (f"{on.last_bad} / {off.last_bad} | {pair(on.visits, off.visits)} | {pair(on.last_visits, off.last_visits)}" if off
              else f"{on.last_bad} | {on.visits} | {on.last_visits}")
    print(f"| {fault.name} | {', '.join(fault.instances) or fault.cause[1]} | {seconds(seen)} | {seconds(right)} | {named} "
          f"| {seconds(on.told)} | {actions or 'none'} | {seconds(verified[0]['time'] if verified else None)} | {visits} |")
    goals = {
        "spoils visits, and does not get the right cause": right is None and on.visits.bad + (off.visits.bad if off else 0) > 0,
        "ends worse": off is not None and fisher(on.last_visits, off.last_visits) < SIGNIFICANCE,
        f"no verified '{fault.remediation}'": fault.remediation and not any(f"“{fault.remediation}" in event["text"] for event in verified),
    }
    return [f"{fault.name}: {goal}" for goal, is_missed in goals.items() if is_missed]


def matrix(arguments: argparse.Namespace) -> bool:
    misses: list[str] = []
    for seed in arguments.seeds:
        began, plan = time.time(), draw_plan(arguments, seed)
        on, wrong = series(arguments, "act", plan)
        # Without a bad visit at its end a fault cannot end worse, and without an action the run is its own baseline.
        repeated = [fault for fault in plan if arguments.baseline or any(event["kind"] == "acted" for event in on[fault].story)
                    and (on[fault].last_visits.bad > 0 or right_cause(fault, on[fault]) is None)]
        off = series(arguments, None, repeated)[0] if repeated else {}
        print(f"\nSeed {seed}, {arguments.rate:g} purchases a second, {time.time() - began:.0f} s\n")
        print("| fault | target | seen | right cause | first named | notified | actions | verified | last bad visit | bad visits | at the end |")
        print("| --- " * 11 + "|")
        found = [miss for fault in plan for miss in report(fault, on[fault], off.get(fault))]
        misses += [f"seed {seed}: {miss}" for miss in found + [f"misdirected: {text}" for text in wrong]]
        sys.stdout.flush()
    print("\n" + ("\n".join(f"MISSED {miss}" for miss in misses) or "All goals are met."))
    return not misses


def busy(arguments: argparse.Namespace) -> bool:
    plan = draw_plan(arguments, arguments.seeds[0])[:BUSY_FAULTS]
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as spinner:
        try:
            outcomes, wrong = series(arguments, "act", plan, BUSY_IDLE_SECONDS)
        finally:
            spinner.kill()
    named = sum(right_cause(fault, outcome) is not None for fault, outcome in outcomes.items())
    print(f"With one core busy, {named} of {len(plan)} faults got the right cause. Misdirected actions: {'; '.join(wrong) or 'none'}.")
    return not wrong


def connections(arguments):
    with postgres() as new_database:
        url, playbooks = new_database(), SHED_PLAYBOOKS if arguments.case == "shed" else None
        with cluster(arguments, "act", ["--database", url], playbooks, spared=["auth", "dashboard"]) as shop:
            # A login reads its user twice, for 200 ms each, so the four connections of an instance serve ten a second.
            subprocess.run(["psql", "-q", url, "-c", """ALTER TABLE shop_user.users RENAME TO user_rows;
                CREATE VIEW shop_user.users AS SELECT * FROM shop_user.user_rows WHERE (SELECT pg_sleep(0.2)::text) = ''"""], check=True)
            accounts = list(shop.buyers.queue)
            with Load(lambda n: call(shop.doors[n % 2], "POST", "/auth/login", accounts[n % len(accounts)], timeout=10) is not None, 10) as load:
                time.sleep(WARM_SECONDS + 4)
                start, load.rate = time.time(), 26
                told = until(lambda: shop.told(start, "helped"), 60)
                story = shop.story(start)
                for event in story:
                    print(f"{event['time']:5.1f} s  {event['kind']}: {event['text'][:arguments.width]}", file=sys.stderr)
                seen, acted, helped = (next((event["time"] for event in story if event["kind"] == kind), None)
                                       for kind in ("seen", "acted", "helped"))
                actions = ", ".join(event["text"].split(" (")[0] for event in story if event["kind"] == "acted")
                print("| seen | cause notified | acted | actions | verified | outcome notified |\n" + "| --- " * 6 + "|")
                print(f"| {seconds(seen)} | {seconds(shop.told(start, 'cause'))} | {seconds(acted)} | {actions or 'none'} "
                      f"| {seconds(helped)} | {seconds(told)} |")
                return told is not None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    cases = {"matrix": matrix, "busy": busy, "connections": connections, "shed": connections}
    parser.add_argument("case", choices=list(cases))
    parser.add_argument("--programs", type=os.path.abspath, default=os.path.join(HERE, "..", ".build", "unpacked", "bin"),
                        help="the directory of shop and apus")
    parser.add_argument("--seeds", "--seed", type=int, nargs="+", default=[random.randrange(10**6)], help="of the faults' order and targets")
    parser.add_argument("--baseline", action="store_true", help="repeat every fault without a healer")
    parser.add_argument("--favor-console", action="store_true", help="raise the priority of the console, which a debug build needs")
    parser.add_argument("--only", default="", help="a regular expression for the names of faults, such as 'clock|slower'")
    parser.add_argument("--keep", metavar="DIRECTORY", help="copy the logs of each cluster there")
    parser.add_argument("--rate", type=float, default=6, help="purchases a second")
    parser.add_argument("--width", type=int, default=160, help="of a line of a story")
    arguments = parser.parse_args()
    # Otherwise the cluster would outlive it.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    sys.exit(0 if cases[arguments.case](arguments) else 1)


if __name__ == "__main__":
    main()
