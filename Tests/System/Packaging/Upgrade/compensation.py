"""Kills a shop of the old release that has charged an order, and lets the new release compensate that order."""

import contextlib
import os
import sqlite3
import subprocess
from collections.abc import Iterator
from pathlib import Path

from customers import PLENTIFUL, Customer, Diary
from machine import HOST, is_ready
from network import Network
from rollout import Release, Rollout
from sites import CHEAP_HASHES, SECRET, ask_dashboard, run
from support import CUSTOMERS, PATIENCE_SECONDS, PORT, check, eventually, say

# The bank takes the money and never responds, so the order stays open until its charge has no attempts left.
UNANSWERED: str = "4000000000000341"


@contextlib.contextmanager
def running(release: Release, data: Path, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs the whole shop as one process, and kills it at the end."""
    with open(log, "wb") as file:
        process = subprocess.Popen([release.shop, "run", "--data", data, "--port", str(PORT)], env=os.environ | {"APUS_SECRET": SECRET},
                                   stdin=subprocess.DEVNULL, stdout=file, stderr=file)
    try:
        eventually(lambda: check(process.poll() is None, f"{release.version} has ended") or is_ready(PORT), f"{release.version} is ready")
        yield process
    finally:
        process.kill()
        process.wait()


def column(database: Path, query: str, order: str) -> list[object]:
    with contextlib.closing(sqlite3.connect(f"file:{database}?mode=ro", uri=True)) as connection:
        return [row[0] for row in connection.execute(query, [order])]


def ledger(data: Path, order: str) -> list[object]:
    return column(data / "payment.db", "SELECT amount FROM ledger WHERE order_id = ? ORDER BY kind", order)


def route() -> list[str]:
    return [HOST]


def compensate(rollout: Rollout, directory: Path, network: Network) -> None:
    data, logs, old, new = directory / "shop-data", directory / "logs", rollout.old, rollout.new
    with running(old, data, logs / "charge.log"):
        for key, value in CHEAP_HASHES.items():
            ask_dashboard(network, CUSTOMERS, logs / "charge.log", "PUT", f"/internal/settings/{key}", {"value": value})
        buyer = Customer("ada", Diary()).sign_up(HOST)
        eventually(lambda: buyer.fill_cart(route), "the buyer fills a cart")
        placed = buyer.ask(route, "POST", "/orders", {"card_number": UNANSWERED}, "first")
        check(placed.status == 201, f"the order was not placed: {placed}")
        order, total = placed.body["id"], placed.body["total"]
        eventually(lambda: ledger(data, order), f"{old.version} charges the order", pause=0.02)
    status = column(data / "order.db", "SELECT status FROM orders WHERE id = ?", order)
    check(status == ["pending"] and ledger(data, order) == [total], f"at the kill, the order is {status}, with {ledger(data, order)}")

    with running(new, data, logs / "compensation.log") as process:
        eventually(lambda: buyer.ask(route, "GET", f"/orders/{order}?wait_ms=1000").body.get("status") == "cancelled",
                   f"{new.version} cancels the order")
        cart = [line["product_id"] for line in buyer.ask(route, "GET", "/cart").body["lines"]]
        check(cart == [PLENTIFUL], f"the restored cart has {cart}")
        process.terminate()
        check(process.wait(PATIENCE_SECONDS) == 0, f"{new.version} stopped with status {process.returncode}")
    rollout.restarts += 1
    check(ledger(data, order) == [total, -total], f"the order's ledger has {ledger(data, order)}")
    stock = column(data / "inventory.db", "SELECT state FROM reservations WHERE order_id = ?", order)
    check(stock == ["released"], f"the order's reservation is {stock}")
    run(new.shop, "audit", "--data", data)
    say(f"{new.version} has refunded the order that {old.version} had charged, and the audit passes")
