"""Gets an order's saga stuck, and repairs it in the console: stuck_saga.py CONSOLE_PORT SHOP_URL DASHBOARD_URL DATA.

With APUS_SCREENSHOTS=DIRECTORY, it saves every page at 400 and 1,400 px, light and dark.
"""

import contextlib
import json
import os
import sqlite3
import sys
import urllib.request
from pathlib import Path
from typing import Any

import store_window
from store_window import Window, eventually, open_window

PORT, SHOP, DASHBOARD, DATA = sys.argv[1:]
DIRECT: urllib.request.OpenerDirector = urllib.request.build_opener(urllib.request.ProxyHandler({}))
REASON: str = "The <b>disk</b> is replaced."


def call(method: str, url: str, body: dict[str, Any], token: str = "") -> Any:
    headers: dict[str, str] = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
    with DIRECT.open(urllib.request.Request(url, json.dumps(body).encode(), headers, method=method), timeout=60) as response:
        return json.load(response)


def sql(database: str, statement: str, *values: str) -> list[Any]:
    with contextlib.closing(sqlite3.connect(f"{DATA}/{database}.db", timeout=60, isolation_level=None)) as connection:
        return connection.execute(statement, values).fetchall()


def wait_for(saga: str, condition: str) -> None:
    def check_condition() -> None:
        assert sql("order", f"SELECT 1 FROM apus_sagas WHERE id LIKE '%/order/' || ? AND {condition}", saga), condition
    eventually(check_condition)


def place_orders() -> tuple[str, str]:
    """Returns a declined order, and one whose confirm has failed and whose state then became unreadable."""
    for key, value in ("scrypt_log2_n", 10), ("scrypt_p", 1):
        call("PUT", f"{DASHBOARD}/internal/settings/user/{key}", {"value": value}, Path(DATA, "installation.secret").read_text().strip())
    person: dict[str, str] = {"email": "bo@example.com", "password": "swifts sleep aloft"}
    call("POST", f"{SHOP}/users", person | {"name": "Bo"})
    token: str = call("POST", f"{SHOP}/auth/login", person)["access_token"]

    def order(card: str) -> str:
        call("POST", f"{SHOP}/cart", {"product_id": "sky-notebook", "quantity": 1}, token)
        return call("POST", f"{SHOP}/orders", {"card_number": card}, token)["id"]

    declined: str = order("4000000000000002")
    wait_for(declined, "phase = 'compensated'")
    sql("inventory", "CREATE TRIGGER broken BEFORE UPDATE ON reservations BEGIN SELECT RAISE(ABORT, 'broken'); END")
    stuck: str = order("4242424242424242")
    wait_for(stuck, "steps LIKE '%failedAttempts%'")
    sql("order", "UPDATE apus_sagas SET state = 'x' || state WHERE id LIKE '%/order/' || ?", stuck)
    wait_for(stuck, "phase = 'stuck'")
    return declined, stuck


def picture(window: Window, name: str, *phrases: str) -> None:
    """Checks a page with axe only if screenshots are wanted, because it is made of parts that are checked elsewhere."""
    if os.environ.get("APUS_SCREENSHOTS"):
        window.check(name, *phrases)
    else:
        window.browser.sees(*phrases)


def repair(window: Window, stuck: str) -> None:
    window.open("/runs")
    window.submit("Search", q=stuck)
    window.check("search", "Runs", "newest first", f"{stuck} order")
    window.browser.click(stuck)
    window.check("stuck", "Status parked", "cannot decode the stored state", "failed confirm")
    sql("inventory", "DROP TRIGGER broken")
    sql("order", "UPDATE apus_sagas SET state = substr(state, 2) WHERE id LIKE '%/order/' || ?", stuck)
    window.browser.click("Retry now")
    window.check("retry", "The next attempt starts now")
    form: str = window.browser.evaluate("location.pathname + location.search")
    window.set_javascript(False)
    window.open(form)
    window.browser.type("reason", REASON)
    window.double_click("Retry now")
    window.browser.sees("The run was retried.")
    run: str = window.browser.evaluate("location.pathname + location.search")
    window.set_javascript(True)
    window.open(run)
    picture(window, "finished", "Status succeeded", f"by somebody (console at 127.0.0.1): {REASON}")
    assert window.browser.text().count(REASON) == 1
    assert sql("order", "SELECT status FROM orders WHERE id = ?", stuck) == [("confirmed",)]
    window.browser.click("Changes")
    window.browser.sees(f"retry order saga {stuck}", REASON)


def inspect_declined_order(window: Window, declined: str) -> None:
    window.open("/runs/list?status=compensated")
    window.browser.click(declined)
    picture(window, "compensated", "Status compensated", "was declined")
    window.browser.click("All traces")

    def has_failed_trace() -> None:
        window.browser.call("/refresh")
        assert window.browser.shows("saga order", "compensated: charge")
    eventually(has_failed_trace)
    picture(window, "traces", "Traces of the saga")
    window.browser.click("Back to the run")
    window.browser.click("First trace")
    window.browser.sees("POST /orders")
    window.open("/runs?last=1m")
    picture(window, "totals", "Latest runs", "order compensated")


def main() -> None:
    if os.environ.get("APUS_SCREENSHOTS"):
        store_window.VIEWS = ((400, "light"), (400, "dark"), (1400, "dark"), (1400, "light"))
    # Before the browser, which takes this thread to a network without the shop.
    declined, stuck = place_orders()
    with open_window(f"http://127.0.0.1:{PORT}", int(PORT)) as window:
        window.browser.sign_in(window.url, f"{DATA}/console/token")
        repair(window, stuck)
        inspect_declined_order(window, declined)
        assert not window.findings, "\n".join(window.findings)


if __name__ == "__main__":
    main()
