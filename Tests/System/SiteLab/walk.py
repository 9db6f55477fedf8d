"""Follows docs/shop/one-to-three-sites.md with the page's own commands, while customers keep ordering."""

import random
import re
import subprocess
import threading
from pathlib import Path

import verdict
from customers import Crowd, Customer, Diary
from routes import Resolver, ranked
from sites import CHEAP_HASHES, ask_dashboard, audit
from support import NAMES, address, check, eventually, now, owner, request, say, side_by_side

PAGE = Path(__file__).resolve().parents[3] / "docs/shop/one-to-three-sites.md"
# The page's last section replaces these steps.
VARIANTS = {"restart": {}, "rolling": {"The shop that you have": "A shop on a control plane",
                                       "3. Make the old shop the first site": "Step 3 without a pause"}}


def blocks():
    """By heading: the site that each block of commands is for, and its text."""
    parts = re.split(r"(?m)^#{2,3} (.*)\n", PAGE.read_text())
    return {heading: re.findall(r"(?s)```sh\n# On (\w+)\n(.*?)```", text) for heading, text in zip(parts[1::2], parts[2::2])}


class Machine:
    """A site with a shell to type commands into."""

    def __init__(self, name, folder, network):
        self.name, self.folder, self.log, self.hosts = name, folder / name, folder / "logs" / f"{name}.log", [address(name)]
        self.network = network
        self.folder.mkdir()
        with network.inside(name), open(self.log, "ab") as log:
            self.shell = subprocess.Popen(["bash", "-e"], cwd=self.folder, stdin=subprocess.PIPE, stdout=log, stderr=log, text=True)
        self.blocks = 0
        # The sites' folders are side by side.
        self.type('scp() { cp "${@:1:$#-1}" "../$(tr -d : <<<"${!#}")"; }')

    def type(self, text):
        self.blocks += 1
        mark = f"end of block {self.blocks}."
        print(f"{text}\necho {mark}", file=self.shell.stdin, flush=True)
        eventually(lambda: mark in self.log.read_text() or self.shell.poll() is not None, f"at {self.name}, this ends:\n{text}")
        check(self.shell.poll() is None, f"at {self.name}, this failed:\n{text}")

    def dashboard(self, method, path, body=None):
        return ask_dashboard(self.network, self.name, self.folder / "shop.log", method, path, body)

    def stop(self):
        self.type("for job in $(jobs -pr | tac); do kill $job; wait $job; done")
        self.shell.communicate()


class Watcher(threading.Thread):
    """Asks for a cart all the time, with one token from before the steps."""

    def __init__(self, hosts, token):
        super().__init__(daemon=True)
        self.hosts, self.token, self.closing, self.failures, self.gap = hosts, token, threading.Event(), [], 0

    def run(self):
        answered = now()
        while not self.closing.wait(0.05):
            answers = []
            for host in self.hosts:
                answers.append(request(host, "GET", "/cart", token=self.token))
                if answers[-1].status == 200:
                    self.gap, answered = max(self.gap, now() - answered), now()
                    break
            else:
                self.failures.append(answers)


def follow(variant, folder, network):
    machines, page = {name: Machine(name, folder, network) for name in NAMES}, blocks()
    try:
        walk(variant, machines, page)
    except Exception:
        for log in folder.glob("*/*.log"):
            if log.parent.name in NAMES:
                log.rename(folder / "logs" / f"{log.parent.name}-{log.name}")
        raise


def walk(variant, machines, page):
    def step(heading):
        heading = VARIANTS[variant].get(heading, heading)
        say(heading)
        check(page[heading], f"the page has no commands under '{heading}'")
        for name, text in page[heading]:
            machines[name].type(text)

    diary, crowd, lisbon, sites = Diary(), Crowd(), machines["lisbon"], list(machines.values())
    hosts = lisbon.hosts + [address("lisbon", 2)] * (variant == "rolling")
    step("The shop that you have")
    for key, value in CHEAP_HASHES.items():
        eventually(lambda: lisbon.dashboard("PUT", f"/internal/settings/{key}", {"value": value}).status == 200, f"{key} is set")
    buyer, sleeper = (Customer(name, diary).sign_up(hosts[0]) for name in ("buyer", "sleeper"))
    token = sleeper.token
    eventually(lambda: sleeper.buy(ranked(lisbon)) and sleeper.fill_cart(ranked(lisbon), "wind-vane", 150), "an order and a cart")
    watcher = Watcher(hosts, token)
    watcher.start()
    crowd.add(buyer, lambda: hosts, lambda: hosts, random.Random(1))
    steps = [heading for heading in page if heading[0].isdigit()]
    check(len(steps) >= 6, f"the page has only these steps: {steps}")
    for heading in steps:
        step(heading)
        began = now()
        eventually(lambda: diary.confirmed_since(began), f"an order after '{heading}'")
    watcher.closing.set()
    watcher.join()
    say(f"the longest time without an answer was {watcher.gap:.2f} s")
    refusals = [answers for answers in watcher.failures if variant == "rolling" or answers[0].status not in (0, 502, 503)]
    check(not refusals, f"{len(refusals)} requests failed; the first: {refusals[:1]}")

    say("what was there before the sites works at each of them")
    for site in sites:
        eventually(lambda: request(site.hosts[0], "GET", "/cart", token=token).body.get("total"), f"the old cart at {site.name}")
        eventually(lambda: any(entry["key"] == "scrypt_p" and entry["value"] == "1"
                               for entry in site.dashboard("GET", "/internal/settings").body.get("settings", [])),
                   f"an old setting at {site.name}")
    resolver = Resolver([machines["osaka"]])
    eventually(lambda: list(map(owner, resolver())) == ["osaka"], "DNS leads to osaka")
    check(sleeper.order(resolver), "an old cart with all pieces of a product cannot be ordered at a new site")
    newcomer = Customer("newcomer", diary).sign_up(resolver()[0])
    eventually(lambda: (order := newcomer.buy(resolver)) and order["site"] == "osaka", "a new site sells")
    say("the books")
    crowd.leave()
    orders = verdict.final_orders(diary, sites)
    side_by_side(Machine.stop, sites)
    verdict.judge(diary, orders, audit([site.folder / "shop-data" for site in sites]))
    say("the audit over all sites finds the books right")
