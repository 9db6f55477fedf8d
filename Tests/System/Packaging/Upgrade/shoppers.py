"""Sign-ups, cart writes and orders, and the check that the shop has all that it acknowledged."""

import collections
from collections.abc import Callable
from typing import Any

from customers import APPROVED, DECLINED, PLENTIFUL, Customer, Diary
from load import Load
from rollout import Rollout
from sites import Site
from support import check, eventually, request, say

Route = Callable[[], list[str]]
# A line of a cart has at most 1,000 units, so the additions are spread over these products.
COLLECTED: list[str] = ["star-map", "field-guide", "enamel-mug", "nest-box", "window-film"]


def rotated(hosts: list[str], number: int) -> list[str]:
    start = number % len(hosts)
    return hosts[start:] + hosts[:start]


class Shoppers:
    def __init__(self, rollout: Rollout, diary: Diary, sites: list[Site]) -> None:
        self.rollout: Rollout = rollout
        self.diary: Diary = diary
        # The sites to which requests go now.
        self.sites: list[Site] = sites
        self.accounts: list[Customer] = []
        self.collector: Customer = Customer("collector", diary).sign_up(sites[0].hosts[0])
        self.cart: collections.Counter[str] = collections.Counter()
        rollout.add(Load("sign-ups", self.sign_up, 0.5))
        rollout.add(Load("cart writes", self.collect, 0.5))

    def route(self, number: int) -> Route:
        return lambda: rotated([host for site in self.sites for host in site.hosts], number)

    def add_buyer(self, buyer: Customer) -> None:
        def buy(number: int) -> object:
            route, key = self.route(number), next(buyer.keys)
            if number % 5 == 0 and buyer.fill_cart(route):
                check(not buyer.order(route, card=DECLINED), "an order with a declined card is confirmed")
            if not (order := buyer.fill_cart(route, PLENTIFUL) and buyer.order(route, key, APPROVED)):
                return False
            if number % 3 == 0:
                # The repetition goes to another gateway, and must not be charged again.
                buyer.order(self.route(number + 1), key, APPROVED)
            return order

        self.rollout.add(Load(f"orders of {buyer.name}", buy, 0.4))

    def sign_up(self, number: int) -> bool:
        customer = Customer(f"newcomer-{number}", self.diary)
        # Only one gateway is tried, because a sign-up has no key that would make a repetition safe.
        response = customer.ask(lambda: self.route(number)()[:1], "POST", "/users", customer.account | {"name": customer.name})
        if response.status == 201:
            self.accounts.append(customer)
        return response.status == 201

    def collect(self, number: int) -> bool:
        """Repeats an addition with its key until it is acknowledged, so the cart's content is known exactly."""
        product, sites = COLLECTED[number % len(COLLECTED)], self.sites
        # Only the receiving site remembers the key.
        hosts, body = rotated(sites[number % len(sites)].hosts, number // len(sites)), {"product_id": product, "quantity": 1}
        eventually(lambda: self.collector.ask(lambda: hosts, "POST", "/cart", body, f"addition-{number}").status == 200, "a cart write")
        self.cart[product] += 1
        return True

    def cart_at(self, host: str) -> dict[str, int]:
        return {line["product_id"]: line["quantity"] for line in self.collector.ask(lambda: [host], "GET", "/cart").body.get("lines", [])}

    def verify_accounts_and_cart(self) -> None:
        hosts = [site.hosts[0] for site in self.sites]
        for host in hosts:
            eventually(lambda host=host: self.cart_at(host) == self.cart, lambda host=host: f"the cart is {self.cart}, not {self.cart_at(host)}")
            for customer in self.accounts:
                eventually(lambda host=host, customer=customer: request(host, "POST", "/auth/login", customer.account).status == 200,
                           f"{customer.name} logs in at {host}", pause=1)
        say(f"all {len(self.accounts)} new accounts log in, and the cart has its {self.cart.total()} additions, at {', '.join(hosts)}")

    def verify_orders(self, orders: dict[str, dict[str, Any]]) -> None:
        """`verdict.judge` checks the confirmed orders; this also covers those whose end no buyer saw."""
        accepted = set().union(*self.diary.accepted.values())
        check(accepted <= orders.keys(), f"acknowledged orders are lost: {sorted(accepted - orders.keys())}")
        ends = collections.Counter(order.get("reason") or order["status"] for order in orders.values())
        say(f"all {len(accepted)} acknowledged orders have ended: {dict(ends)}")
        failures = collections.Counter(f"{response.status} {response.body.get('detail')}" for _, response in self.diary.troubles)
        say(f"the attempts that failed: {dict(failures)}")
