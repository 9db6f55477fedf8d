"""The ways in which a customer finds a site. A route is a function that returns addresses, to be tried in order."""

import os
import sys
from pathlib import Path

sys.path.append(str(Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "apus/python/registry")))
import dns.exception
import dns.message
import dns.query

from support import DOMAIN, now


def look_up(server):
    """The shop's addresses and their TTL; none if the server is silent."""
    try:
        response = dns.query.udp(dns.message.make_query(DOMAIN, "A", use_edns=0), server, timeout=0.4)
    except (OSError, dns.exception.Timeout):
        return [], 0
    ttl = min((found.ttl for found in response.answer), default=0)
    return [record.address for found in response.answer for record in found], ttl


class Resolver:
    """Asks the name servers of these sites in order, and keeps the answer for its TTL, or for ever."""

    def __init__(self, sites, obeys_ttl=True):
        self.servers, self.obeys_ttl = [site.hosts[0] for site in sites], obeys_ttl
        self.hosts, self.expiry = [], 0

    def __call__(self):
        if not self.hosts or self.obeys_ttl and now() > self.expiry:
            self.hosts, ttl = next((found for found in map(look_up, self.servers) if found[0]), ([], 0))
            self.expiry = now() + ttl
        return self.hosts


def ranked(*sites):
    return lambda: [host for site in sites for host in site.hosts]


def roaming(sites, random):
    """Each request begins at another site."""
    return lambda: ranked(*random.sample(sites, len(sites)))()
