"""dnspython against a dialect server, with the instances of DNSTests. Usage: dns_client.py DNS_PORT"""
import sys

import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.resolver

from registry_support import fails, same

PORT = int(sys.argv[1])
resolver = dns.resolver.Resolver(configure=False)
resolver.port = PORT
resolver.nameservers = ["127.0.0.1"]
resolver.timeout = resolver.lifetime = 120


def ask(name, kind, **options):
    return dns.query.udp(dns.message.make_query(name, kind, **options), "127.0.0.1", 120, PORT)


for tcp in False, True:
    def find(name, kind):
        return sorted(record.to_text() for record in resolver.resolve(name, kind, tcp=tcp))

    for name in "web.service.apus", "WeB.Service.Consul", "web.service.dc1.consul":
        same(find(name, "A"), ["127.0.0.1", "127.0.0.2"])
    same(find("web.service.apus", "AAAA"), ["::1"])
    same(find("blue.web.service.apus", "A"), ["127.0.0.2"])
    same(find("_web._blue.service.apus", "SRV"), ["1 300 82 7f000002.addr.apus."])
    same(find("7f000002.addr.apus", "A"), ["127.0.0.2"])
    same(len(find("_web._tcp.apus", "SRV")), 3)
    same(find("named.service.apus", "SRV"), ["1 100 80 db.example."])
    same(len(find("many.service.apus", "A")), 200)
    fails("NXDOMAIN", find, "nobody.service.apus", "A")
    fails("NoAnswer", find, "many.service.apus", "AAAA")
    fails("NoAnswer", find, "service.apus", "A")

same(len(ask("web.service.apus", "SRV").additional), 3)
same(ask("named.service.apus", "A").answer[0].to_text(), "named.service.apus. 0 IN CNAME db.example.")
plain, extended = ask("many.service.apus", "A"), ask("many.service.apus", "A", use_edns=0, payload=4096)
assert plain.flags & extended.flags & dns.flags.TC
assert len(plain.wire) <= 512 < len(extended.wire) <= 1232
same(ask("other.example", "A").rcode(), dns.rcode.REFUSED)
same(ask("apus", "AXFR").rcode(), dns.rcode.REFUSED)
same(ask("web.service.apus", "A", use_edns=1).rcode(), dns.rcode.BADVERS)
