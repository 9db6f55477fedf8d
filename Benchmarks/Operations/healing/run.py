#!/usr/bin/env python3
"""The healer on `shop cluster` under load; RESULTS.md says what the columns mean.

matrix        twelve faults, with the healer at the level act and without one
connections   the connections of a database are used up (needs PostgreSQL)

A fault ends worse if more of the visits in its last 8 s are bad with the healer than without, by a one-sided Fisher test at 5 %.
Exit status 1 if one does, or if the connections are not healed and told.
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
import signal
import subprocess
import sys
import tempfile
import threading
import time
import uuid

sys.path.append(os.path.join(os.path.dirname(__file__), "../.."))
from Support.programs import HERE
from Data.sql.run import postgres

SERVICES = ["cart", "inventory", "order", "payment"]
SETTING = "bad setting"
FAULTS = {
    "kill": "kill", "pause": "pause", "cut": "cut", "one-way cut": "{cut: inbound}", "delay 400 ms": "{delay: 400ms}",
    "loss 40 %": "{loss: 40%}", "full disk": "disk-full", "disk 700 ms slower": "{disk-slow: 700ms}",
    "clock +2 h": "{clock: +2h}", "memory +512 MiB": "{memory: 512MiB}", "CPU, 1 thread": "{cpu: 1}", SETTING: None,
}
FAULT_SECONDS, LAST_SECONDS, WARM_SECONDS, PATIENCE = 18, 8, 16, 2
SIGNIFICANCE = 0.05
# The standard drain, but for a budget and a time to keep that allow for a fault every half minute. The drain
# outlasts the fault, as the standard five minutes would.
PLAYBOOKS = """playbooks:
- {name: drain, do: drain, budget: {times: 3, per: 20s, at_once: 2}, undo_after: 12s}
"""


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
        # The receiver writes down when it was told what.
        told = ["sh", "-c", f'printf "%s %s\\n" $(date +%s.%N) "$(tr -d "\\n")" >> {folder}/told']
        receivers = {"route": {"receiver": "people", "group_by": ["alertname", "incident", "event", "text"], "group_wait": "0s"},
                     "receivers": [{"name": "people", "command_configs": [{"command": told, "send_resolved": False}]}]}
        environment = dict(os.environ, OTEL_TRACES_SAMPLER_ARG="0.05", OTEL_METRIC_EXPORT_INTERVAL="1000",
                           SHOP_RECEIVERS=self.file("receivers.yml", json.dumps(receivers)))
        with open(self.file("output", ""), "w", encoding="utf-8") as output:
            self.process = subprocess.Popen(
                [os.path.join(programs, "shop"), "cluster", "--port", "0", "--console", "0", "--chaos", "--data", self.data,
                 *flags], stdout=output, stderr=output, env=environment)

    def open(self, buyers, spared):
        until(lambda: "Ctrl-C" in self.read("output") or self.process.poll() is not None, 120)
        output = self.read("output")
        if "Ctrl-C" not in output:
            sys.exit(f"the cluster did not open: {output}")
        self.doors = re.findall(r"gateway-\d +process \d+ +(\S+)", output)
        self.dashboard = re.search(r"dashboard-1 +process \d+ +(\S+)", output)[1]
        # In a debug build the console needs much of a core, and falls behind if it has to share that with twenty processes.
        for service in spared:
            subprocess.run([self.apus, "scale", service, "1", "--data", self.data], stdout=subprocess.DEVNULL, check=True)
        for thread in os.listdir(f"/proc/{self.process.pid}/task"):
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PROCESS, int(thread), os.getpriority(os.PRIO_PROCESS, 0) - 8)
        if buyers > 1:
            self.set("user/scrypt_log2_n", 10)
            self.set("user/scrypt_p", 1)
        self.buyers = queue.Queue()
        for number in range(buyers):
            account = {"email": f"buyer{number}@example.com", "password": "swifts sleep aloft"}
            self.last_user = call(self.doors[0], "POST", "/users", {"name": "Ada", **account}, timeout=30)["id"]
            token = call(self.doors[0], "POST", "/auth/login", account, timeout=30)["access_token"]
            self.buyers.put({"authorization": f"Bearer {token}"})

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
             value and {"value": value}, timeout=30)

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
        drains = [event["kind"] for event in story if event["text"].startswith("drain ")]
        if kinds.count("seen") > kinds.count("ended") or drains.count("acted") > drains.count("undone"):
            return False
        states = subprocess.run([self.apus, "ps", "--data", self.data], capture_output=True, text=True, check=True).stdout
        return not re.search("unready|starting|waiting|stopping", states)


@contextlib.contextmanager
def cluster(arguments, level, flags=(), playbooks=None, buyers=32, spared=("auth", "user", "dashboard")):
    with tempfile.TemporaryDirectory() as folder:
        flags = [*flags, *(["--heal", level] if level else [])]
        if level and playbooks:
            with open(os.path.join(folder, "playbooks.yml"), "w", encoding="utf-8") as file:
                file.write(playbooks)
            flags += ["--playbooks", file.name]
        shop = Cluster(arguments.programs, folder, flags)
        try:
            shop.open(buyers, spared)
            yield shop
        finally:
            # Its processes end with it.
            shop.process.kill()
            shop.process.wait()
            time.sleep(1)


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
    door, buyer, end = shop.doors[number % 2], shop.buyers.get_nowait(), time.time() + PATIENCE
    try:
        call(door, "POST", "/cart", {"product_id": "sky-notebook", "quantity": 1}, buyer)
        order = call(door, "POST", "/orders", {"card_number": "4242424242424242"}, {**buyer, "idempotency-key": uuid.uuid4().hex})
        while order["status"] == "pending" and time.time() < end:
            time.sleep(0.3)
            order = call(door, "GET", f"/orders/{order['id']}", headers=buyer)
        return order["status"] == "confirmed"
    finally:
        shop.buyers.put(buyer)


def inject(shop, fault, target):
    """Returns when the fault is over, and when it began."""
    if fault == SETTING:
        start = time.time()
        shop.set(target, {"deadlineMilliseconds": 1})
        time.sleep(FAULT_SECONDS)
        shop.set(target, None)
        return start
    # The steady state always holds, so that the fault runs its full time with and without the healer.
    experiment = shop.file("experiment.yml", f"""steady: {{probes: [{{command: ["true"]}}], every: 1s}}
fault: {FAULTS[fault]}
radius: {{instances: [{target}]}}
end: {{after: {FAULT_SECONDS}s, recovery: 10ms}}
""")
    with subprocess.Popen([shop.apus, "chaos", experiment, "--data", shop.data], stdout=subprocess.PIPE, text=True) as chaos:
        lines = [(time.time(), line) for line in chaos.stdout]
    if chaos.returncode > 2:
        sys.exit(f"apus chaos failed: {lines}")
    return [moment for moment, line in lines if target in line][1]


Outcome = collections.namedtuple("Outcome", "visits last_visits last_bad story told")


def series(arguments, level, plan):
    """An Outcome for each fault."""
    outcomes = []
    with cluster(arguments, level, playbooks=PLAYBOOKS) as shop, Load(lambda n: purchase(shop, n), arguments.rate) as load:
        # The detectors need the second half to learn.
        time.sleep(WARM_SECONDS if level else WARM_SECONDS / 2)
        for fault, target in plan:
            start = inject(shop, fault, target)
            time.sleep(PATIENCE + 0.5)
            until(lambda: shop.is_calm() and load.visits(time.time() - 3, time.time() - 1).bad == 0, 14)
            end = start + FAULT_SECONDS
            outcome = Outcome(load.visits(start, end), load.visits(end - LAST_SECONDS, end), load.last_bad(start, end),
                              shop.story(start), shop.told(start))
            outcomes.append(outcome)
            print(f"healer {level or 'off'}: {fault} on {target}: {outcome.visits} bad, at the end {outcome.last_visits}", file=sys.stderr)
            for event in outcome.story:
                print(f"  {event['time']:5.1f} s  {event['kind']}: {event['text'][:arguments.width]}", file=sys.stderr)
    return outcomes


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


def matrix(arguments):
    draw = random.Random(arguments.seed)
    plan = [(fault, f"resilience/{service}-host" if fault == SETTING else f"{service}-{draw.randint(1, 2)}")
            for fault in draw.sample(list(FAULTS), len(FAULTS)) for service in [draw.choice(SERVICES)]]
    plan = [(fault, target) for fault, target in plan if re.search(arguments.only, fault)]
    if not plan:
        sys.exit(f"--only: '{arguments.only}' matches none of: {'; '.join(FAULTS)}")
    began, worse = time.time(), []
    both = series(arguments, "act", plan), series(arguments, None, plan)
    print("| fault | target | seen | right cause | first named | told | actions | verified | last bad visit | bad visits | at the end |")
    print("| --- " * 11 + "|")
    for (fault, target), on, off in zip(plan, *both):
        during = [event for event in on.story if event["time"] <= FAULT_SECONDS]
        named = [event for event in during if event["kind"] == "cause"]
        right = next((event["time"] for event in named if target in [cause["subject"] for cause in event["causes"][:2]]), None)
        seen = next((event["time"] for event in during if event["kind"] in ("seen", "cause")), None)
        # What helps before anything was done belongs to the fault before.
        trials = itertools.dropwhile(lambda event: event["kind"] != "acted", during)
        helped = next((event["time"] for event in trials if event["kind"] == "helped"), None)
        actions = ", ".join(f"{event['text'].split(' (')[0]} at {event['time']:.1f} s" for event in on.story if event["kind"] == "acted")
        if fisher(on.last_visits, off.last_visits) < SIGNIFICANCE:
            worse.append(fault)
        print(f"| {fault} | {target} | {seconds(seen)} | {seconds(right)} | {named[0]['subject'] if named else 'none'} | {seconds(on.told)} "
              f"| {actions or 'none'} | {seconds(helped)} | {on.last_bad} / {off.last_bad} | {pair(on.visits, off.visits)} "
              f"| {pair(on.last_visits, off.last_visits)}{' **worse**' if fault in worse else ''} |")
    print(f"\n{arguments.rate:g} purchases a second, {time.time() - began:.0f} s in all. Ends worse: {'; '.join(worse) or 'none'}.")
    return not worse


def connections(arguments):
    with postgres() as new_database:
        url = new_database()
        with cluster(arguments, "act", ["--database", url], buyers=1, spared=["auth", "dashboard", *SERVICES]) as shop:
            # A read of a user takes 400 ms, so the four connections of an instance serve ten a second.
            subprocess.run(["psql", "-q", url, "-c", """ALTER TABLE shop_user.users RENAME TO user_rows;
                CREATE VIEW shop_user.users AS SELECT * FROM shop_user.user_rows WHERE (SELECT pg_sleep(0.4)::text) = ''"""], check=True)
            buyer = shop.buyers.get()
            with Load(lambda n: call(shop.doors[n % 2], "GET", f"/users/{shop.last_user}", headers=buyer, timeout=10) is not None, 10) as load:
                time.sleep(WARM_SECONDS + 4)
                start, load.rate = time.time(), 26
                told = until(lambda: shop.told(start, "helped"), 60)
                story = shop.story(start)
                for event in story:
                    print(f"{event['time']:5.1f} s  {event['kind']}: {event['text'][:arguments.width]}", file=sys.stderr)
                seen, acted, helped = (next((event["time"] for event in story if event["kind"] == kind), None)
                                       for kind in ("seen", "acted", "helped"))
                actions = ", ".join(event["text"].split(" (")[0] for event in story if event["kind"] == "acted")
                print("| seen | cause told | acted | actions | verified | outcome told |\n" + "| --- " * 6 + "|")
                print(f"| {seconds(seen)} | {seconds(shop.told(start, 'cause'))} | {seconds(acted)} | {actions or 'none'} "
                      f"| {seconds(helped)} | {seconds(told)} |")
                return told is not None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("case", choices=["matrix", "connections"])
    parser.add_argument("--programs", default=os.path.join(HERE, "..", ".build", "debug"), help="the folder of shop and apus")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="of the faults' order and targets")
    parser.add_argument("--only", default="", help="a regular expression for the names of faults, such as 'clock|slower'")
    parser.add_argument("--rate", type=float, default=6, help="purchases a second")
    parser.add_argument("--width", type=int, default=160, help="of a line of a story")
    arguments = parser.parse_args()
    # Otherwise the cluster would outlive it.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    if arguments.case == "matrix":
        print(f"seed {arguments.seed}", flush=True)
    sys.exit(0 if {"matrix": matrix, "connections": connections}[arguments.case](arguments) else 1)


if __name__ == "__main__":
    main()
