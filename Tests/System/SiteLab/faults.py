"""The faults. Each is a generator: it does the harm, checks what must hold, yields the sites that still take changes, and after
that undoes what `Scene.heal` does not."""

import concurrent.futures
import dataclasses
import shutil
import time

from routes import Resolver, look_up, ranked
from sites import audit, run
from support import NAMES, check, eventually, now, owner, request, say, side_by_side
from times import NODE_SECONDS, OWNER_SECONDS, SITE_SECONDS

# In each direction.
SLOW_SECONDS, SLOW_LOSS = 0.3, 0.05
SLOW_WATCH_SECONDS = 15
# How long requests are watched after a process was killed.
WATCH_SECONDS = 3


@dataclasses.dataclass
class Loss:
    """What a restore may have cost: orders of this site from between backup and death, unless another site had them confirmed."""

    site: str
    backed_up: float
    died: float
    copied: dict
    audit: str


def traffic_leaves(scene, fault, victim, began, is_alive=False, says_minority=False):
    others, witness = scene.others(victim), scene.witnesses[victim]
    servers = scene.sites if is_alive else others

    def is_unnamed():
        return all((names := scene.named_by(site)) and victim.name not in names for site in servers)

    def orders_elsewhere():
        order = witness.buy(ranked(*others))
        return order and order["site"] != victim.name

    ttl = eventually(lambda: look_up(others[0].hosts[0])[1], "an answer with a TTL")
    conditions = [
        ("no name server names it, and the TTL has passed", SITE_SECONDS, is_unnamed, ttl),
        ("our client is served by another site", SITE_SECONDS, lambda: scene.client() in [site.name for site in others]),
        ("another site confirms an order of its customer", SITE_SECONDS, orders_elsewhere)]
    if says_minority:
        conditions.append(("it says that it is a minority", SITE_SECONDS,
                           lambda: all(request(host, "GET", "/products").is_minority for host in victim.hosts)))
    scene.times.measure(fault, began, conditions)
    for site in others:
        eventually(lambda: (answer := request(site.hosts[0], "GET", "/products")).site and not answer.is_minority,
                   f"{site.name} knows that it has a majority")


def requests_move(scene, fault, victim, process, limit):
    """The longest time without an answer, for a customer who asks all the time and knows all addresses of the site."""
    witness, route = scene.witnesses[victim], ranked(victim)
    victim.kill(process)
    began = now()

    def longest_gap():
        answers = [began]
        while answers[-1] < began + WATCH_SECONDS:
            eventually(lambda: scene.leaver.ask(route, "GET", "/cart").status == 200, f"{fault}: an answer", pause=0.01)
            answers.append(now())
            time.sleep(0.02)
        return max(later - earlier for earlier, later in zip(answers, answers[1:]))

    with concurrent.futures.ThreadPoolExecutor() as threads:
        gap = threads.submit(longest_gap)
        scene.times.measure(fault, began, [("the site confirms a new order", None, lambda: witness.buy(route))])
        scene.times.add(fault, "the site answers again (longest gap)", gap.result(), limit)


def node(scene, victim, random):
    requests_move(scene, "node", victim, random.choice(victim.shops), OWNER_SECONDS)
    yield [victim]


def leader(scene, victim, random):
    requests_move(scene, "leader", victim, victim.leader(), NODE_SECONDS)
    yield [victim]


def slow_links(scene, victim, random):
    scene.network.shape(NAMES, NAMES, SLOW_SECONDS, SLOW_LOSS)
    witness, (here, there) = scene.witnesses[victim], random.sample(scene.others(victim), 2)
    scene.times.measure("slow-links", now(), [(
        "a cart is filled at one site, ordered at a second and confirmed by a third", None,
        lambda: witness.fill_cart(ranked(here)) and (order := witness.order(ranked(there))) and order["site"] == victim.name)])
    # A slow link is no reason to move traffic.
    end, moved = now() + SLOW_WATCH_SECONDS, 0
    while (asked := now()) < end:
        time.sleep(0.2)
        if any(scene.named_by(site) - {site.name} for site in scene.sites):
            moved += now() - asked
    scene.times.add("slow-links", f"DNS sends customers elsewhere, of {SLOW_WATCH_SECONDS} s", moved, 0)
    yield scene.sites


def cut(scene, victim, random):
    scene.network.cut(victim.name, NAMES)
    traffic_leaves(scene, "cut", victim, now(), is_alive=True, says_minority=True)
    # Both sides take one request; the verdict looks for the refund.
    witness = scene.witnesses[victim]

    def taken_twice():
        key, routes = next(witness.keys), [ranked(victim), ranked(*scene.others(victim))]
        return all(witness.fill_cart(route) and witness.order(route, key) for route in routes)

    eventually(taken_twice, "both sides of the cut sell")
    yield [victim]


def one_way(scene, victim, random):
    ends = [[victim.name], NAMES]
    random.shuffle(ends)
    say(f"    lost is what {victim.name} {'sends' if ends[1] is NAMES else 'is sent'}")
    scene.network.shape(*ends, loss=1)
    traffic_leaves(scene, "one-way", victim, now(), is_alive=True, says_minority=True)
    yield [victim]


def one_link(scene, victim, random):
    """One direction between two sites. Both still have a majority with the third."""
    other = random.choice(scene.others(victim))
    say(f"    lost is what {victim.name} sends to {other.name}")
    scene.network.shape([victim.name], [other.name], loss=1)
    scene.times.measure("one-link", now(), [
        (f"the {end} confirms an order of the other's customer", SITE_SECONDS,
         lambda home=home, site=site: scene.witnesses[home].buy(ranked(site)))
        for end, site, home in (("sender", victim, other), ("receiver", other, victim))])
    yield [victim, other]


def site(scene, victim, random):
    victim.power_off()
    traffic_leaves(scene, "site", victim, now())
    yield scene.others(victim)


def stale_resolver(scene, victim, random):
    stale, witness = Resolver([victim], obeys_ttl=False), scene.witnesses[victim]
    eventually(lambda: witness.buy(stale), "an order by way of the resolver")
    victim.power_off()
    traffic_leaves(scene, "stale-resolver", victim, now())
    check(witness.ask(stale, "GET", "/cart").status == 0, f"the customers of the resolver have left {set(map(owner, stale()))}")
    yield scene.others(victim)
    scene.heal()
    eventually(lambda: witness.buy(stale), "the customers of the resolver order again")


def clock(scene, victim, random):
    seconds = random.choice([-3600, 3600])
    say(f"    the clock of {victim.name} jumps by {seconds} s, and later back")
    victim.move_clock(seconds)
    other = random.choice(scene.others(victim))
    for home, place in ((victim, victim), (victim, other), (other, victim)):
        eventually(lambda: (order := scene.witnesses[home].buy(ranked(place))) and order["site"] == home.name,
                   f"{home.name} confirms an order that is placed at {place.name}")
    yield [victim]
    victim.move_clock(0)


def restore(scene, victim, random, is_raw=False):
    fault, witness, others = "raw-copy" if is_raw else "backup", scene.witnesses[victim], scene.others(victim)
    copy, backed_up = scene.folder / f"{fault}-{len(scene.losses)}", now()
    victim.snapshot(copy) if is_raw else run("shop", "backup", "--data", victim.data, "--to", copy)
    # One order that the others will give back, and one that nobody else has.
    kept = eventually(lambda: (order := witness.buy(ranked(victim))) and order["site"] == victim.name and order, "an order at home")
    eventually(lambda: witness.orders(ranked(others[0])).get(kept["id"], {}).get("status") == "confirmed", "its copy")
    time.sleep(random.uniform(0, 2))
    scene.network.cut(victim.name, NAMES)
    eventually(lambda: witness.buy(ranked(victim)), "an order that is not copied")
    victim.power_off()
    died, copied = now(), {}
    eventually(lambda: all(site.conditions(site.hosts[0]).get(victim.name) == "unreachable" for site in others), "the others notice")
    for site in others:
        for orders in side_by_side(lambda customer: customer.orders(ranked(site)), scene.diary.customers):
            for id, order in orders.items():
                if copied.get(id, "pending") == "pending":
                    copied[id] = order["status"]
    # The dead site's disk tells an operator what is lost. Open orders make this audit fail.
    backups = {site: copy.with_name(f"{copy.name}-{site.name}") for site in others}
    side_by_side(lambda site: run("shop", "backup", "--data", site.data, "--to", backups[site]), others)
    scene.losses.append(Loss(victim.name, backed_up, died, copied, audit([victim.data, *backups.values()], statuses=(0, 1))))
    yield others
    shutil.rmtree(victim.folder)
    if is_raw:
        copy.rename(victim.folder)
    else:
        run("shop", "restore", "--from", copy, "--data", victim.data)


def raw_copy(scene, victim, random):
    return restore(scene, victim, random, is_raw=True)


def drill(scene, victim, name):
    with concurrent.futures.ThreadPoolExecutor() as threads:
        began, report = now(), threads.submit(scene.operator, name, victim.name)
        # An order that it takes in its last moment is delayed until it returns, which says nothing of the switch.
        if name == "fail":
            eventually(lambda: request(victim.hosts[0], "GET", "/products").status == 503, "a site that plays dead answers 503")
        traffic_leaves(scene, name, victim, began, is_alive=name == "drain")
        say("    " + report.result().strip().replace("\n", "\n" + " " * 14))


def drain(scene, victim, random):
    drill(scene, victim, "drain")
    eventually(lambda: scene.witnesses[victim].buy(ranked(victim)), "a draining site serves who still comes")
    yield [victim]
    scene.operator("return", victim.name)


def fail(scene, victim, random):
    drill(scene, victim, "fail")
    yield scene.others(victim)
    scene.operator("return", victim.name)


FAULTS = {"node": node, "leader": leader, "slow-links": slow_links, "cut": cut, "one-way": one_way, "one-link": one_link,
          "site": site, "stale-resolver": stale_resolver, "clock": clock, "backup": restore, "raw-copy": raw_copy,
          "drain": drain, "fail": fail}
