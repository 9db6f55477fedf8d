"""Customers, and what they have seen with their own eyes."""

import dataclasses
import itertools
import threading
import time

from support import Answer, check, eventually, now, owner, request

APPROVED, DECLINED = "4242424242424242", "4000000000000002"
PLENTIFUL = "sky-notebook"
# The catalogue's stock. Each fault has a rush on the next product, in portions that sell it out.
STOCK = {"first-light-print": 10, "wind-vane": 150, "rain-jacket": 300, "binoculars": 400, "call-player": 600, "rescue-kit": 800,
         "window-film": 1200, "nest-box": 2000, "star-map": 2500, "field-guide": 3000, "enamel-mug": 4000, PLENTIFUL: 5000}
# No answer, or "try again".
TROUBLE = (0, 502, 503, 504)
# After so long a customer no longer waits for an order, whose site may be dead.
WAIT_SECONDS = 10


@dataclasses.dataclass
class Sighting:
    """An order that a customer saw confirmed."""

    customer: str
    key: str
    order: dict
    began: float
    seen: float


class Diary:
    """Of all customers."""

    def __init__(self):
        self.customers, self.sightings, self.accepted, self.surprises = [], [], {}, []
        self.refusals_for_stock = 0
        # The request and the response of each attempt that had a status of `TROUBLE`.
        self.troubles: list[tuple[str, Answer]] = []

    def confirmed_since(self, time):
        return [sighting for sighting in self.sightings if sighting.began >= time]


class Customer:
    def __init__(self, name, diary):
        self.name, self.diary, self.keys = name, diary, (f"{name}-{number}" for number in itertools.count(1))
        self.account = {"email": f"{name}@example.test", "password": "swifts sleep aloft"}
        # By the site that takes it.
        self.tokens, self.token = {}, None

    def sign_up(self, host):
        eventually(lambda: request(host, "POST", "/users", dict(self.account, name=self.name)).status in (201, 409),
                   f"{self.name} signs up")
        eventually(lambda: self.log_in(host).status == 200, f"{self.name} logs in")
        self.diary.customers.append(self)
        return self

    def log_in(self, host):
        answer = request(host, "POST", "/auth/login", self.account)
        if answer.status == 200:
            self.token = self.tokens[owner(host)] = answer.body["access_token"]
        return answer

    def ask(self, route, method, path, body=None, key=None, expected=()):
        """The first answer that is no trouble, else the last."""
        answer = Answer(0, {}, None, False)
        for host in route():
            answer = request(host, method, path, body, self.tokens.get(owner(host), self.token), key)
            # A token is refused where the clock is off.
            if answer.status == 401 and (answer := self.log_in(host)).status == 200:
                answer = request(host, method, path, body, self.token, key)
            if answer.status in TROUBLE:
                self.diary.troubles.append((f"{method} {path}", answer))
            if answer.status in TROUBLE + (401,):
                continue
            if answer.status >= 300 and answer.status not in expected:
                self.diary.surprises.append(f"{self.name}: {method} {path} at {host}: {answer.status} {answer.body}")
            break
        return answer

    def fill_cart(self, route, product=PLENTIFUL, quantity=1):
        """A cancelled order has given its lines back; they are removed first."""
        for line in self.ask(route, "GET", "/cart").body.get("lines", []):
            self.ask(route, "DELETE", f"/cart/{line['product_id']}", expected=[404])
        # A site that has not heard of the removal yet may find the cart too full.
        return self.ask(route, "POST", "/cart", {"product_id": product, "quantity": quantity}, expected=[422]).status == 200

    def order(self, route, key=None, card=APPROVED):
        """Returns the order if it was seen confirmed."""
        key, began = key or next(self.keys), now()
        while (answer := self.ask(route, "POST", "/orders", {"card_number": card}, key, expected=[422])).status not in (200, 201):
            if answer.status == 422 or now() > began + WAIT_SECONDS:
                return None
            time.sleep(0.1)
        path = f"/orders/{answer.body['id']}?wait_ms=1000"
        self.diary.accepted.setdefault((self.name, key), set()).add(answer.body["id"])
        deadline = now() + WAIT_SECONDS
        # A site that is cut off may not know the order.
        while (order := self.ask(route, "GET", path, expected=[404]).body).get("status") not in ("confirmed", "cancelled"):
            if now() > deadline:
                return None
            time.sleep(0.1)
        if order["status"] == "cancelled":
            self.diary.refusals_for_stock += "stock" in order["reason"]
            return None
        self.diary.sightings.append(Sighting(self.name, key, order, began, now()))
        return order

    def buy(self, route):
        return self.fill_cart(route) and self.order(route)

    def orders(self, route):
        """All, by ID."""
        orders, cursor = {}, ""
        while cursor is not None:
            def page():
                answer = self.ask(route, "GET", f"/orders?limit=100&cursor={cursor}")
                return answer.status == 200 and answer.body

            found = eventually(page, f"{self.name} gets a list of orders")
            orders.update((order["id"], order) for order in found["orders"])
            cursor = found["next_cursor"]
        return orders


class Crowd:
    """Customers who buy all the time, each on a thread."""

    def __init__(self):
        self.rush, self.closing, self.threads, self.errors = [], threading.Event(), [], []

    def add(self, customer, route, elsewhere, random):
        """`elsewhere` is the route of a request that is sent once more, as by a client that gave up too early."""
        def shop():
            try:
                while not self.closing.wait(random.uniform(0.2, 1)):
                    self.visit(customer, route, elsewhere, random)
            except Exception as error:
                self.errors.append(f"{customer.name}: {error!r}")

        self.threads.append(threading.Thread(target=shop, daemon=True))
        self.threads[-1].start()

    def visit(self, customer, route, elsewhere, random):
        product = random.choice([PLENTIFUL] * 3 + self.rush[-1:] * 4 + self.rush[:1])
        quantity = 1 if product == PLENTIFUL else random.randint(1, min(STOCK[product] // 3, 1000))
        key, card = next(customer.keys), DECLINED if random.random() < 0.1 else APPROVED
        if customer.fill_cart(route, product, quantity):
            customer.order(route, key, card)
            if random.random() < 0.25:
                customer.order(elsewhere, key, card)

    def next_rush(self):
        self.rush += [product for product in STOCK if product not in self.rush + [PLENTIFUL]][:1]

    def leave(self):
        self.closing.set()
        for thread in self.threads:
            thread.join()
        check(not self.errors, "\n".join(self.errors))
