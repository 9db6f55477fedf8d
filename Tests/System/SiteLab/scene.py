"""Three running sites with their customers, and what the faults need to look at them."""

import random
import re

from customers import Crowd, Customer, Diary
from routes import Resolver, look_up, ranked, roaming
from sites import CHEAP_HASHES, Site, clock_library, run, write_map
from support import CUSTOMERS, NAMES, eventually, owner, request, say, side_by_side

FAR_SECONDS = 0.04


class Scene:
    def __init__(self, seed, folder, network, times, doubled, with_members):
        """The sites named in `doubled` have two processes of the shop, those in `with_members` three of the control plane."""
        self.seed, self.folder, self.network, self.times = seed, folder, network, times
        self.map, library = folder / "sites.yaml", clock_library(folder)
        self.sites = [Site(name, folder, network, 2 if name in doubled else 1, 3 if name in with_members else 1, library)
                      for name in NAMES]
        self.diary, self.crowd = Diary(), Crowd()
        # The losses of restores; see `faults.restore`.
        self.losses = []
        self.page_size = 100
        write_map(self.map, self.sites)

    def open(self):
        self.heal()
        for key, value in CHEAP_HASHES.items():
            self.sites[0].change_setting(key, value)
        for key, value in CHEAP_HASHES.items():
            self.await_setting(key, value)
        self.leaver = self.customer("leaver", self.sites[0])
        self.witnesses = dict(zip(self.sites, side_by_side(self.populate, self.sites)))
        side_by_side(self.await_account, self.witnesses.values())
        say("three sites are up, and customers are buying")

    def populate(self, home):
        """Returns one more customer of this site, who buys only when told to."""
        for kind in ("dns", "list", "roaming"):
            dice, nearest = random.Random(f"{self.seed} {kind} {home.name}"), [home] + self.others(home)
            anywhere = roaming(self.sites, dice)
            route = {"dns": Resolver(nearest), "list": ranked(*nearest), "roaming": anywhere}[kind]
            self.crowd.add(self.customer(f"{kind}-{home.name}", home), route, anywhere, dice)
        return self.customer(f"witness-{home.name}", home)

    def customer(self, name, home):
        return Customer(name, self.diary).sign_up(home.hosts[0])

    def others(self, victim):
        return [site for site in self.sites if site is not victim]

    def heal(self):
        """Mends the links, starts what does not run, and waits until every gateway and name server knows that all is well."""
        self.network.mend()
        for site in self.sites:
            site.start()
        for site in self.sites:
            for host in site.hosts:
                eventually(lambda: site.conditions(host) == dict.fromkeys(NAMES, "up"),
                           lambda: f"all sites are up at {host}, which says {site.conditions(host)}")
            eventually(lambda: self.named_by(site) == {site.name}, f"the name server of {site.name} names its own site")

    def named_by(self, site):
        return set(map(owner, look_up(site.hosts[0])[0]))

    def operator(self, *words, **options):
        return run("apus", "site", *words, "--sites", self.map, **options)

    def client(self):
        """The site that serves a new process of our own client."""
        return next(iter(re.findall(r"(?m)^200 from (\w+)", self.operator("request", "/products", statuses=(0, 1)))), None)

    def move_customers_near(self, site):
        """So that our client has something to move away from."""
        self.network.shape([other.name for other in self.others(site)], [CUSTOMERS], delay=FAR_SECONDS)
        eventually(lambda: self.client() == site.name, f"our client prefers {site.name}")

    def new_session(self):
        """A token that all sites take."""
        eventually(lambda: self.leaver.log_in(self.sites[0].hosts[0]).status == 200, "a login")
        self.await_token(self.leaver.token, 200)
        return self.leaver.token

    def log_out(self, token, site):
        eventually(lambda: any(request(host, "POST", "/auth/logout", token=token).status in (204, 401) for host in site.hosts),
                   f"a logout at {site.name}")

    def await_account(self, customer):
        """Replication is asynchronous, and a site without a copy of the account takes none of its orders while the home is cut off."""
        for site in self.sites:
            # `Customer.log_in` would replace the home's token, which the faults must also try at the other sites.
            eventually(lambda: request(site.hosts[0], "POST", "/auth/login", customer.account).status == 200,
                       f"{site.name} has the account of {customer.name}")

    def await_token(self, token, status):
        side_by_side(lambda host: eventually(lambda: request(host, "GET", "/cart", token=token).status == status,
                                             f"a token gets {status} at {host}"), ranked(*self.sites)())

    def await_setting(self, key, value):
        for site in self.sites:
            def shown():
                settings = site.dashboard("GET", "/internal/settings").body.get("settings", [])
                return next((entry["value"] for entry in settings if f"{entry['namespace']}/{entry['key']}" == key), None)

            eventually(lambda: shown() == str(value), lambda: f"{key} is {value} at {site.name}, not {shown()}")
