"""What resolvers, scanners and broken clients send. Usage: odd_queries.py APUS FREE_PORT"""
import socket
import struct
import sys
import tempfile

import dns.flags
import dns.message
import dns.query
import dns.rcode

from dns_support import apus, framed, large_zone, nsd, same


def question(name="www.example.test", kind=1, category=1):
    labels = name.encode("latin-1").split(b".") if name else []
    return b"".join(bytes([len(label)]) + label for label in labels) + b"\0" + struct.pack("!HH", kind, category)


def opt(*options, size=1232, version=0, flags=0, owner=b"\0", raw=b""):
    data = b"".join(struct.pack("!H", code) + framed(value) for code, value in options) + raw
    return owner + struct.pack("!HHBBH", 41, size, 0, version, flags) + framed(data)


def subnet(family, source, address, scope=0):
    return 8, struct.pack("!HBB", family, source, scope) + bytes(address)


def query(*additionals, questions=(question(),), flags=0, counts=None):
    counts = counts or (len(questions), 0, 0, len(additionals))
    return struct.pack("!6H", 7, flags, *counts) + b"".join(questions) + b"".join(additionals)


def asking(name, kind=1, *additionals, category=1):
    return query(*additionals, questions=[question(name, kind, category)])


def outcome(wire):
    """The code, and of a good response the flags that matter and the number of answers."""
    if wire is None:
        return "silence"
    response = dns.message.from_wire(wire, one_rr_per_rrset=True)
    code = dns.rcode.to_text(response.rcode())
    if code != "NOERROR":
        return code
    return "truncated" if response.flags & dns.flags.TC else f"{len(response.answer)} answers" if response.flags & dns.flags.AA else "not authoritative"


LONGEST = ".".join(["x" * 63] * 3 + ["x" * 48, "example.test"])
FOUND = "2 answers"
# What it is, the query, our outcome, and NSD 4.6's where that differs. Each difference is one that the RFCs allow, or NSD's lack of client subnets.
TABLE = [
    ("plain", query(), FOUND),
    ("0x20", asking("wWw.ExAMplE.tEsT"), FOUND),
    ("recursion desired", query(flags=0x0100), FOUND),
    ("AD, CD and Z", query(flags=0x0070), FOUND),
    ("AA and RA in a query", query(flags=0x0480), FOUND),
    ("TC in a query", query(flags=0x0200), FOUND, "FORMERR"),
    ("a code in a query", query(flags=0x0003), FOUND, "FORMERR"),
    ("minimised: NS of an empty non-terminal", asking("c.deep.example.test", 2), "0 answers"),
    ("minimised: A of an empty non-terminal", asking("_tcp.example.test"), "0 answers"),
    ("minimised: BIND's underscore", asking("_.deep.example.test"), "NXDOMAIN"),
    ("minimised: at a delegation", asking("child.example.test", 2), "not authoritative"),
    ("minimised: above the zone", asking("test", 2), "REFUSED"),
    ("priming", asking("", 2), "REFUSED"),
    ("glue", asking("ns.child.example.test"), "not authoritative"),
    ("DS at a delegation", asking("child.example.test", 43), "1 answers"),
    ("DS of an unsigned child", asking("unsigned.example.test", 43), "0 answers"),
    ("DNSKEY", asking("example.test", 48, opt(flags=0x8000)), "0 answers"),
    ("HTTPS, as browsers ask", asking("www.example.test", 65), "0 answers"),
    ("type 0", asking("www.example.test", 0), "0 answers"),
    ("ANY", asking("www.example.test", 255), FOUND),
    ("ANY of nothing", asking("nobody.example.test", 255), "NXDOMAIN"),
    ("MAILB", asking("www.example.test", 253), "NOTIMP", "0 answers"),
    ("OPT as the type", asking("www.example.test", 41), "FORMERR", "0 answers"),
    ("AXFR", asking("example.test", 252), "REFUSED", "NOTIMP"),
    ("IXFR", asking("example.test", 251), "REFUSED"),
    ("CHAOS", asking("version.bind", 16, category=3), "REFUSED", "not authoritative"),
    ("class ANY", asking("www.example.test", category=255), "REFUSED", "not authoritative"),
    ("class 0", asking("www.example.test", category=0), "REFUSED"),
    ("a search list appended", asking("www.example.test.example.test"), "NXDOMAIN"),
    ("the zone's name inside a label", asking("notexample.test"), "REFUSED"),
    ("bytes that are no text", asking("\0\xff\xc4 .example.test"), "NXDOMAIN"),
    ("a literal star", asking("*.wild.example.test"), "1 answers"),
    ("the longest name", asking(LONGEST), "NXDOMAIN"),
    ("a name that is too long", asking(LONGEST.replace(".example", "x.example")), "FORMERR"),
    ("a label that is too long", asking("x" * 64 + ".example.test"), "FORMERR"),
    ("a name that points to itself", query(questions=[b"\xc0\x0c\0\1\0\1"]), "FORMERR"),
    ("a client cookie", query(opt((10, b"8 bytes!"))), FOUND),
    ("another server's cookie", query(opt((10, b"x" * 24))), FOUND),
    ("only a cookie", query(opt((10, b"8 bytes!")), questions=[]), "FORMERR", "not authoritative"),
    ("padding", query(opt((12, bytes(1400)))), FOUND),
    ("NSID, expire and an unknown option", query(opt((3, b""), (9, b""), (65001, b"?"))), FOUND),
    ("DO and unknown EDNS flags", query(opt(flags=0xFFFF)), FOUND),
    ("EDNS 1", query(opt(version=1)), "BADVERS"),
    ("EDNS 255 with other options", query(opt(version=255, raw=b"?")), "BADVERS"),
    ("a size of 0 counts as 512", query(opt(size=0)), FOUND),
    ("more than 512 bytes without EDNS", asking("medium.example.test"), "truncated"),
    ("more than 512 bytes with EDNS", asking("medium.example.test", 1, opt()), "50 answers"),
    ("more than 1232 bytes", asking("large.example.test", 1, opt(size=65535)), "truncated"),
    ("additional records that do not fit", asking("to-large.example.test", 15), "1 answers"),
    ("glue that does not fit (RFC 9471)", asking("www.crowded.example.test"), "truncated", "not authoritative"),
    ("two OPTs", query(opt(), opt()), "FORMERR"),
    ("an OPT with a name", query(opt(owner=b"\1x\0")), "FORMERR"),
    ("an OPT as an answer", query(opt(), counts=(1, 1, 0, 0)), "FORMERR"),
    ("a cut option", query(opt(raw=b"\0\x0a\0\x08x")), "FORMERR"),
    ("a subnet", query(opt(subnet(1, 24, [198, 51, 100]))), FOUND),
    ("a subnet of IPv6", query(opt(subnet(2, 56, b"\x20\x01\x0d\xb8\0\0\1"))), FOUND),
    ("no subnet, on purpose", query(opt(subnet(1, 0, []))), FOUND),
    ("a subnet with too many bytes", query(opt(subnet(1, 24, [198, 51, 100, 0]))), "FORMERR", FOUND),
    ("a subnet with too few bytes", query(opt(subnet(1, 24, [198, 51]))), "FORMERR", FOUND),
    ("a subnet with bits after its prefix", query(opt(subnet(1, 20, [198, 51, 100]))), "FORMERR", FOUND),
    ("a subnet of 33 bits", query(opt(subnet(1, 33, [1, 2, 3, 4, 0]))), "FORMERR", FOUND),
    ("a subnet of another family", query(opt(subnet(3, 8, [1]))), "FORMERR", FOUND),
    ("a subnet with a scope", query(opt(subnet(1, 8, [10], scope=8))), "FORMERR", FOUND),
    ("two subnets", query(opt(subnet(1, 8, [10]), subnet(1, 8, [11]))), "FORMERR", FOUND),
    ("trailing bytes", query() + b"\0\0garbage", FOUND),
    ("no question", query(questions=[]), "FORMERR"),
    ("two questions", query(questions=[question(), question(kind=28)]), "FORMERR"),
    ("a cut question", query()[:-1], "FORMERR"),
    ("a missing record", query(counts=(1, 0, 0, 1)), "FORMERR"),
    ("an inverse query", query(flags=1 << 11), "NOTIMP"),
    ("STATUS", query(flags=2 << 11), "NOTIMP"),
    ("NOTIFY", query(flags=4 << 11, questions=[question("example.test", 6)]), "NOTIMP", "REFUSED"),
    ("UPDATE", query(flags=5 << 11, questions=[question("example.test", 6)]), "NOTIMP"),
    ("a response", query(flags=0x8000), "silence"),
    ("half a header", query()[:6], "silence"),
    ("an empty datagram", b"", "silence"),
]


def receive(connection):
    return dns.query.receive_tcp(connection)[0]


with tempfile.TemporaryDirectory() as folder:
    path = large_zone(folder)
    with apus("--zone", path) as server, nsd(path, int(sys.argv[2])) as peer:
        wrong = []
        for what, wire, ours, *theirs in TABLE:
            response, other = server.exchange(wire), outcome(peer.exchange(wire))
            # A later NSD may come to agree with us.
            if outcome(response) != ours or other not in [ours, *theirs]:
                wrong.append(f"{what}: {outcome(response)}, and from NSD {other}")
            if response and ours != "FORMERR":
                end = wire.index(b"\0", 12) + 5
                same(response[12:end], wire[12:end], f"{what}: the question as it was asked")
        assert not wrong, "\n".join(wrong)

        for wire in query(opt(), flags=2 << 11), query(opt(), questions=[]), query(opt(subnet(3, 0, []))):
            same(dns.message.from_wire(server.exchange(wire)).edns, 0, "an error keeps EDNS")
        same(len(server.exchange(asking("chain.example.test"))), 106, "compressed")
        same(server.ask("to-large.example.test", "MX").additional, [], "no part of a set")

        queries = [framed(dns.message.make_query("large.example.test", "A", id=n).to_wire()) for n in range(40)]
        with server.connect() as connection:
            connection.sendall(b"".join(queries))
            connection.shutdown(socket.SHUT_WR)
            same([receive(connection).id for _ in queries], list(range(40)), "pipelined, and then half closed")
        with server.connect() as connection:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for byte in framed(query()[:-1]) + queries[1]:
                connection.send(bytes([byte]))
                server.exchange(query())
            same([receive(connection).rcode(), len(receive(connection).answer[0])], [dns.rcode.FORMERR, 200], "byte by byte")
        for wire in b"", query(flags=0x8000):
            with server.connect() as connection:
                connection.sendall(framed(wire))
                same(connection.recv(1), b"", "what is no query ends the connection")
