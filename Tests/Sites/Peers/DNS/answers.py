"""Every name of a zone, and names around them, with every type: as NSD answers. Usage: answers.py APUS FREE_PORT"""
import subprocess
import sys
import tempfile

import dns.flags
import dns.name
import dns.rdatatype
import dns.zone

from dns_support import apus, large_zone, nsd, same


def lines(section):
    return sorted(line.lower() for records in section for line in records.to_text().splitlines())


def compare(ours, theirs, name, kind, tcp):
    mine, other = (server.ask(name, kind, tcp=tcp, use_edns=0) for server in (ours, theirs))
    what = f"{name} {kind}"
    same((mine.rcode(), mine.flags), (other.rcode(), other.flags), what)
    if mine.flags & dns.flags.TC:
        return
    same(lines(mine.answer), lines(other.answer), what)
    # Beside an answer, NSD also names the zone's servers and their addresses, which no resolver needs.
    unasked = other.answer and [(str(each.name), each.rdtype) for each in other.authority] == [("example.test.", dns.rdatatype.NS)]
    same(lines(mine.authority), [] if unasked else lines(other.authority), what)
    same(lines(mine.additional), [line for line in lines(other.additional) if not (unasked and line.startswith("ns1."))], what)


def dig(server, *words):
    command = ["dig", "-r", f"@{server.host}", "-p", str(server.port), "+time=60", "+tries=1", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


with tempfile.TemporaryDirectory() as folder:
    path = large_zone(folder)
    with apus("--zone", path) as server, nsd(path, int(sys.argv[2])) as peer:
        zone = dns.zone.from_file(path, "example.test", relativize=False)
        for owner, node in zone.items():
            own = {dns.rdatatype.to_text(records.rdtype) for records in node}
            for kind in sorted(own | {"A", "MX", "CNAME", "NS", "DS", "SOA"}):
                compare(server, peer, owner, kind, tcp=kind in own)
            for name in owner.parent(), dns.name.from_text("x", owner), dns.name.from_text("y.*", owner):
                for kind in "A", "TXT":
                    compare(server, peer, name, kind, tcp=False)

        for words, expected in [
            ("example.test SOA", "ns1.example.test. hostmaster.example.test. 2024010101 7200 900 1209600 300"),
            ("example.test NS", "ns1.example.test.\nns.elsewhere.test."),
            ("example.test MX", "10 mail.example.test.\n20 backup.elsewhere.test."),
            ("example.test CAA", '0 issue "ca.example; account=1"'),
            ("www.example.test AAAA +tcp", "2001:db8::80"),
            ("chain.example.test A", "alias.example.test.\nwww.example.test.\n192.0.2.80\n192.0.2.81"),
            ("text.example.test TXT", r'"two" "strings; with \"quotes\" and \\" "bare" "\195\169" ""'),
            ("_sip._tcp.example.test SRV", "10 60 5060 www.example.test."),
            ("1.reverse.example.test PTR", "www.example.test."),
            ("unknown.example.test TYPE65280", r"\# 4 0A000001"),
            ("mail.example.test ANY", "192.0.2.25"),
            ("large.example.test A", "\n".join(f"198.51.100.{n}" for n in range(200))),
        ]:
            same(dig(server, "+short", *words.split()).strip(), expected, words)

        # From "+noedns" on, these are the probes of RFC 8906, 8.
        for words, *expected in [
            ("nobody.example.test", "status: NXDOMAIN", "qr aa rd;", "example.test.\t\t300\tIN\tSOA"),
            ("c.deep.example.test", "status: NOERROR", "ANSWER: 0, AUTHORITY: 1"),
            ("www.child.example.test", "status: NOERROR", "flags: qr rd;", "AUTHORITY: 2, ADDITIONAL: 5"),
            ("elsewhere.test", "status: REFUSED"),
            ("example.test AXFR", "Transfer failed"),
            ("version.bind TXT CH", "status: REFUSED"),
            ("example.test +subnet=198.51.100.77/20", "CLIENT-SUBNET: 198.51.96.0/20/0"),
            ("example.test +subnet=2001:db8::/56", "CLIENT-SUBNET: 2001:db8::/56/0"),
            ("example.test +subnet=0", "status: NOERROR", "/0/0"),
            ("example.test +ednsopt=8:0001", "status: FORMERR", "EDNS: version: 0"),
            ("example.test SOA +noedns +noad +norec", "flags: qr aa;", "ANSWER: 1, AUTHORITY: 0, ADDITIONAL: 0"),
            ("example.test TYPE1000 +noedns +noad +norec", "status: NOERROR", "flags: qr aa;", "ANSWER: 0"),
            ("example.test SOA +noedns +noad +norec +cd", "flags: qr aa cd;"),
            ("example.test SOA +noedns +norec +ad", "flags: qr aa;"),
            ("example.test SOA +noedns +noad +norec +zflag", "flags: qr aa; QUERY"),
            ("+noedns +noad +opcode=15 +norec +header-only", "status: NOTIMP", "flags: qr;", "QUERY: 0"),
            ("example.test SOA +nocookie +edns=1 +noednsneg +norec", "status: BADVERS", "flags: qr;", "version: 0"),
            ("example.test SOA +nocookie +ednsopt=100 +norec", "status: NOERROR", "udp: 1232\n;; QUESTION"),
            ("example.test SOA +nocookie +ednsflags=0x40 +norec", "status: NOERROR", "flags:; udp"),
            ("example.test SOA +edns=1 +noednsneg +ednsflags=0x40 +ednsopt=100", "status: BADVERS", "flags:; udp"),
            ("medium.example.test +norec +dnssec +bufsize=512 +ignore", "flags: qr aa tc;", "flags: do;"),
            ("example.test SOA +edns=1 +noednsneg +dnssec", "status: BADVERS", "flags: do;"),
            ("example.test SOA +cookie +nsid +expire +subnet=0.0.0.0/0 +padding=128 +tcp +keepalive", "ANSWER: 1"),
        ]:
            output = dig(server, *words.split())
            assert all(part in output for part in expected) and "malformed" not in output, f"{words}: {expected}\n{output}"
