"""Compares what the customers saw with what the sites have in the end."""

import collections

from customers import STOCK
from routes import ranked
from support import check, eventually, say, side_by_side

REFUND = "Refunded, because the same request was also taken as order "


def agreed_orders(customer, sites):
    """Waits until all sites show a customer the same orders, and all have ended."""
    lists = []

    def disputed():
        lists[:] = [customer.orders(ranked(site)) for site in sites]
        states = {id: [found.get(id, {}).get("status") for found in lists] for id in set().union(*lists)}
        return {id: seen for id, seen in states.items() if len(set(seen)) > 1 or seen[0] == "pending"}

    eventually(lambda: not disputed(), lambda: f"the sites agree on the orders of {customer.name}: {disputed()}", pause=0.3)
    return lists[0]


def final_orders(diary, sites):
    """By ID, once no key has two confirmed orders."""
    orders = {}

    def doubled():
        for found in side_by_side(lambda customer: agreed_orders(customer, sites), diary.customers):
            orders.update(found)
        return {key: ids for key, ids in diary.accepted.items()
                if sum(orders.get(id, {}).get("status") == "confirmed" for id in ids) > 1}

    eventually(lambda: not doubled(), lambda: f"no key has two confirmed orders: {doubled()}", pause=0.3)
    return orders


def judge(diary, orders, audit, losses=()):
    """`audit` is the report on the stopped sites."""
    flaws, fates = list(diary.surprises), collections.defaultdict(list)
    for id, sighting in {sighting.order["id"]: sighting for sighting in reversed(diary.sightings)}.items():
        fate = fate_of(sighting, orders, audit, losses)
        fates[fate].append(id)
        if not fate:
            flaws.append(f"{sighting.customer} saw this order confirmed: {sighting.order}\n  and now it is: {orders.get(id)}")
    sold = collections.Counter()
    for order in orders.values():
        if order["status"] == "confirmed":
            sold.update({line["product_id"]: line["quantity"] for line in order["lines"]})
    flaws += [f"{product} is oversold: {count} of {STOCK[product]}" for product, count in sold.items() if count > STOCK[product]]
    flaws += [f"never copied: {line.strip()}" for line in audit.splitlines() if "has it yet" in line]
    for fate, ids in fates.items():
        named = f": {' '.join(ids)}" if "lost" in (fate or "") else ""
        say(f"of the orders that customers saw confirmed, {len(ids)} {fate or 'are missing'}{named}")
    say("sold: " + ", ".join(f"{sold[product]} of {STOCK[product]} {product}" for product in STOCK if sold[product]))
    check(not flaws, "\n".join(flaws))


def fate_of(sighting, orders, audit, losses):
    """None if nothing explains it."""
    id = sighting.order["id"]
    order = orders.get(id, {})
    if order.get("status") == "confirmed":
        return "are at every site" if order["lines"] == sighting.order["lines"] else None
    if order.get("reason", "").startswith(REFUND):
        original = orders.get(order["reason"][len(REFUND):].rstrip("."), {})
        is_bought = original.get("status") == "confirmed" or original.get("reason", "").startswith(REFUND)
        return "were refunded as duplicates" if is_bought else None
    for loss in losses:
        if sighting.order.get("site") != loss.site or sighting.seen < loss.backed_up or sighting.began > loss.died:
            continue
        if id not in loss.copied and f"order {id}: only {loss.site} has it" in loss.audit:
            return "were lost in a restore, because no other site had them; the audit of the dead site names them"
        if loss.copied.get(id) == "pending" and f"order {id} (of unknown outcome" in audit:
            return "lost their outcome in a restore, because no other site had it; the audit names them"
    return None
