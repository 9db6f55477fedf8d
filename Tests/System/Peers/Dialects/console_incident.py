"""A slow bank, from the alert to its cause: console_incident.py CONSOLE_PORT SHOP_URL DASHBOARD_URL TOKEN_FILE SECRET.

IncidentTests starts the shop. With APUS_SCREENSHOTS=folder, every page is saved at three widths, dark and light.
"""
import base64
import contextlib
import hashlib
import itertools
import json
import os
import re
import sys
import threading
import time
import urllib.request

from browser import chromium, eventually

PORT, SHOP, DASHBOARD, TOKEN_FILE, SECRET = sys.argv[1:]
URL = f"http://127.0.0.1:{PORT}"
SETTING = "payment/bank_slow_milliseconds"
SLOW_CARD, DECLINED_CARD = "4000000000009995", "4000000000000002"
WIDTHS = 360, 768, 1280
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(method, url, body=None, token=""):
    headers = {"content-type": "application/json"} | ({"authorization": f"Bearer {token}"} if token else {})
    with DIRECT.open(urllib.request.Request(url, body and json.dumps(body).encode(), headers, method=method), timeout=60) as answer:
        return json.load(answer)


def buy():
    """Until the script ends. Whatever fails on a busy machine is done again."""
    person = {"email": "bo@example.com", "password": "swifts sleep aloft"}
    token = ""
    for number in itertools.count(1):
        with contextlib.suppress(OSError):
            if not token:
                with contextlib.suppress(OSError):
                    call("POST", f"{SHOP}/users", person | {"name": "Bo"})
                token = call("POST", f"{SHOP}/auth/login", person)["access_token"]
            call("GET", f"{SHOP}/products")
            call("POST", f"{SHOP}/cart", {"product_id": "sky-notebook", "quantity": 1}, token)
            call("POST", f"{SHOP}/orders", {"card_number": SLOW_CARD if number % 7 else DECLINED_CARD}, token)
        time.sleep(0.7)


def check_public_pages():
    """Their policy names exactly the style and the script that they carry."""
    for path in "/", "/sale":
        with DIRECT.open(SHOP + path, timeout=60) as answer:
            page = answer.read()
        for kind in "style", "script":
            source = re.search(f"<{kind}[^>]*>(.*?)</{kind}>".encode(), page, re.S)[1]
            digest = base64.b64encode(hashlib.sha256(source).digest()).decode()
            assert f"{kind}-src 'sha256-{digest}';" in answer.headers["content-security-policy"]


def look(browser, name):
    """No page is wider than the window, and the browser refuses nothing of it."""
    for width in WIDTHS:
        for scheme in ("dark", "light") if os.environ.get("APUS_SCREENSHOTS") else ("light",):
            browser.emulate(width, scheme)
            assert browser.evaluate("document.documentElement.scrollWidth") <= width, f"{name} is wider than {width}"
            browser.screenshot(f"{name}-{width}-{scheme}")
    assert not (complaints := browser.complaints()), complaints


def reloading(browser, *phrases):
    """For pages that do not follow by themselves."""
    def attempt():
        if not browser.shows(*phrases):
            time.sleep(1)
            browser.call("/refresh")
            raise AssertionError(f"{phrases} not in: {browser.text()}")
    eventually(attempt)


def slow_the_bank(browser):
    browser.open(URL)
    browser.sees("shop → order", "order → payment")
    if os.environ.get("APUS_SCREENSHOTS"):
        time.sleep(100)  # so that the charts have a before
    browser.click("Settings")
    look(browser, "settings")
    browser.click(SETTING)
    browser.type("value", "2500")
    browser.type("note", "try the new bank")
    browser.click("Set")
    browser.sees("Changed.", "Now 2500")
    look(browser, "setting")
    browser.click("Alerts")
    browser.sees("BankIsSlow firing")
    if os.environ.get("APUS_SCREENSHOTS"):
        time.sleep(30)  # and an after
    look(browser, "alerts")


def find_a_slow_order(browser):
    """The five steps of docs/guides/base/observability.md."""
    browser.click("Overview")
    browser.sees("Service graph", "BankIsSlow")
    look(browser, "overview")
    browser.click("payment")
    browser.sees("Routes of payment")
    look(browser, "routes")
    browser.click("shop.Payments.Charge")
    browser.sees("Exemplars")
    look(browser, "route")
    browser.click("Slowest traces")
    browser.sees("The longest matching span")
    look(browser, "traces")
    browser.click("shop.Payments.Charge")
    reloading(browser, "POST /orders", "the bank was slow to respond")
    look(browser, "trace")
    browser.click("Changes before")
    browser.sees("Changes before 20", SETTING)
    look(browser, "before")


def look_at_the_rest(browser):
    for tab, phrase in [("Logs", "the bank was slow"), ("Runs", "order charge"), ("Queues", "→ mail"), ("Instances", "payment-1"),
                        ("Changes", "try the new bank"), ("Shop", "instances are ready"), ("Sale", "Sky notebook")]:
        browser.click(tab)
        browser.sees(phrase)
        look(browser, tab.lower())
    for page, phrase in ("Rules", "HighErrorRate"), ("Silences", "New silence"):
        browser.click("Alerts")
        browser.click(page)
        browser.sees(phrase)
        look(browser, page.lower())
    browser.click("Metrics")
    browser.type("query", "sum by (peer) (rate(apus_client_call_duration_seconds_count[30s]))")
    browser.click("Run")
    browser.sees('{peer="payment"}')
    look(browser, "query")


def from_the_alert_to_the_setting(browser):
    """On a telephone's width, by keyboard alone."""
    browser.open(f"{URL}/alerts")
    browser.emulate(WIDTHS[0])
    browser.reach("BankIsSlow")
    browser.sees("Slowest traces", "Preceding changes")
    look(browser, "alert")
    browser.emulate(WIDTHS[0])
    browser.reach("shop.Payments.Charge")
    browser.sees("warning payment the bank was slow to respond")
    browser.reach("Changes before")
    browser.sees("Changes before 20", f"{SETTING} 20 2500 somebody (console at 127.0.0.1) try the new bank")
    browser.reach(f"Revert: {SETTING}")
    browser.sees("The change was reverted.", f"{SETTING} 2500 20")
    browser.reach("Alerts")
    browser.sees("BankIsSlow resolved")


check_public_pages()
for key, value in [("user/scrypt_log2_n", 10), ("user/scrypt_p", 1), (SETTING, 20)]:
    call("PUT", f"{DASHBOARD}/internal/settings/{key}", {"value": value}, SECRET)
# Before the browser, which takes this thread to a network without the shop.
threading.Thread(target=buy, daemon=True).start()
with chromium(int(PORT)) as window:
    window.sign_in(URL, TOKEN_FILE)
    for step in slow_the_bank, find_a_slow_order, look_at_the_rest, from_the_alert_to_the_setting:
        step(window)
print("finished", flush=True)
