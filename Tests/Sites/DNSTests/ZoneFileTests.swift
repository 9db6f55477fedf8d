import ApusDocuments
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusDNS

struct ZoneFileTests {
    private func file(_ text: String, as path: String = "z", origin: String? = nil, others: [String: String] = [:])
        throws(PolicyError) -> ZoneFile
    {
        try ZoneFile(at: path, origin: origin.flatMap { DNSName($0) }) { Array((others[$0] ?? text).utf8) }
    }

    private func lines(_ text: String, as path: String = "z", origin: String? = nil, others: [String: String] = [:])
        throws(PolicyError) -> [ZoneFile.Line]
    {
        try file(text, as: path, origin: origin, others: others).lines
    }

    private func records(_ text: String) throws -> [DNSRecord] { try lines(text).map { $0.record.named($0.owner) } }

    private func zone(_ text: String) throws(PolicyError) -> AuthoritativeZone {
        let file = try file(text)
        return try AuthoritativeZone(file.lines, file: "z", warnings: file.warnings)
    }

    @Test func `line ends, tabs, no-break spaces and encodings do not change a zone`() throws {
        let sample = try DNSFixture.sample()
        for (old, new) in [
            ("\n", "\r\n"), ("\n", "\r"), ("\n", " \n\n  ; é\n"), ("  ", "\t"), ("  ", "\u{A0}"), (" IN ", " in "),
        ] {
            #expect(try records(sample.replacing(old, with: new)) == records(sample))
        }
        let directory = try TemporaryDirectory()
        for encoding in [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian] {
            try ("\u{FEFF}" + sample).data(using: encoding)?.write(to: directory.url.appending(path: "z"))
            let found = try ZoneFile(at: directory.file("z"), origin: nil, read: WatchedFiles().bytes).lines
            #expect(try found.map { $0.record.named($0.owner) } == records(sample))
        }
    }

    @Test func `the origin comes from the option, the file, its SOA record or its name`() throws {
        let relative = "@ 60 SOA ns mail 1 2 3 4 5\nwww A 192.0.2.1"
        for found in [
            try lines(relative, origin: "a.test"), try lines("$ORIGIN a.test\n" + relative, as: "db.b.test"),
            try lines(relative, as: "zones/db.a.test"), try lines(relative, as: "A.test.zone"),
            try lines("a.test. 60 SOA ns.a.test. mail.a.test. 1 2 3 4 5\nwww A 192.0.2.1"),
        ] {
            #expect(found.map(\.owner.description) == ["a.test.", "www.a.test."])
        }
        #expect(throws: PolicyError.self) { try lines(DNSFixture.start, origin: "other.test") }
    }

    @Test func `without $TTL a record has the TTL before it, or the SOA record's last number`() throws {
        #expect(try lines("a. SOA a. a. 1 2 3 4 5\na. 9 NS b.\na. MX 1 b.").map(\.record.timeToLive) == [5, 9, 5])
        #expect(
            try lines("a. 7 SOA a. a. 1 2 3 4 5\na. 1H30m NS b.\na. MX 1 b.").map(\.record.timeToLive) == [
                7, 5400, 5400,
            ])
    }

    @Test func `an included file has its own origin, and leaves that of the outer one`() throws {
        let found = try lines(
            DNSFixture.start + "$INCLUDE inner sub\nwww A 192.0.2.1", as: "zones/z",
            others: ["zones/inner": "www A 192.0.2.2"])
        #expect(found.suffix(2).map(\.owner.description) == ["www.sub.example.test.", "www.example.test."])
    }

    @Test(arguments: [
        ("www A 192.0.2", "z:5: the A record's address: expected an IPv4 address, found '192.0.2'"),
        ("www AAAA 192.0.2.1", "z:5: the AAAA record's address: expected an IPv6 address"),
        ("www A 192.0.2.1 # web", "z:5: '#' is an unexpected extra field; a comment begins with ';'"),
        ("# web", "z:5: a comment begins with ';'"),
        ("www CNAM other", "did you mean 'CNAME'?"),
        ("www MX mail", "z:5: the MX record's preference: expected a number from 0 to 65535, found 'mail'"),
        ("www SRV (1 2\n3\n)", "z:6: the SRV record's host is missing"),
        ("www TXT (a\n\n", "z:5: this '(' is never closed"),
        ("www TXT a)", "z:5: this ')' has no '('"),
        ("www TXT \"a\nb\"", "z:5: a quote is not closed"),
        ("www TXT a\u{1}", "z:5: the control character \\u{01} is allowed only inside quotes"),
        ("www TXT \\256", "z:5: '\\\\256' has a backslash without"),
        ("www TXT " + String(repeating: "x", count: 256), "z:5: the TXT record's text has 256 bytes; split it"),
        ("www TXT" + String(repeating: " xxxxxxxxx", count: 6501), "z:5: the record has more than 65000 bytes"),
        ("a..b A 192.0.2.1", "z:5: the name 'a..b' is not a name"),
        ("www 4294967296 A 192.0.2.1", "z:5: the TTL: expected seconds"),
        ("www CH A 192.0.2.1", "z:5: only the class IN"),
        ("www NSEC other A", "z:5: NSEC records belong to a signed zone"),
        ("www DNAME a.\nwww DNAME b.", "z:6: www.example.test. can have only one DNAME record"),
        ("www HTTPS 1 . alpn=h2,", "z:5: the parameter alpn: expected protocols"),
        ("www HTTPS 1 . ipv4hint=::1", "z:5: the parameter ipv4hint: expected IPv4 addresses"),
        ("www HTTPS 1 . port=1 key3=ab", "z:5: key3 is given twice"),
        ("www HTTPS 1 . mandatory=port alpn=h2", "z:5: mandatory names a parameter that the record does not have"),
        ("www HTTPS 1 . no-default-alpn", "z:5: no-default-alpn needs alpn"),
        ("www SVCB 1 . prot=1", "z:5: 'prot=1' is not a known parameter"),
        ("www LOC 90 1 N 0 E 0", "z:5: the latitude is more than 90 degrees"),
        ("www LOC 1 N 2 E 42849673m", "z:5: the altitude: expected meters"),
        ("www OPENPGPKEY abc", "z:5: the OPENPGPKEY record's key: expected Base64"),
        ("www TYPE41 \\# 0", "z:5: records of the type TYPE41 are not supported"),
        ("www TYPE999 \\# 2 00", "z:5: the length is 2, but 1 bytes follow"),
        ("www NS \\# 2 c00c", "z:5: the bytes are not a valid NS record"),
        ("www CNAME a\nwww TXT a", "z:6: www.example.test. has a CNAME record, and so can have no other"),
        ("@ CNAME a", "z:5: example.test. has a CNAME record"),
        ("@ SOA a b 2 2 2 2 2", "z:5: a zone has only one SOA record"),
        ("$GENERATE 9-1 a$ A 192.0.2.$", "z:5: the range: expected start-stop"),
        (
            "$GENERATE 255-256 a$ A 192.0.2.$",
            "z:5: the A record's address: expected an IPv4 address, found '192.0.2.256'"
        ),
        ("$GENERATE 1-2 a${0,128} TXT a", "z:5: expected ${offset}"),
        ("$GENERATE 1-2 a$ MX 10 m$", "z:5: put data of several words in one pair of quotes"),
        ("$GENERATE 0-\(ZoneFile.maxGeneratedRecords) a$ TXT a", "z:5: a zone can generate at most 1048576 records"),
        ("$GENERATE 1-999999 a$ TXT ${0,127}${0,127}", "z:5: the zone expands to more than 256 MiB"),
        ("$INCLUDE z", "z:5: more than 10000 files are included, or they are nested more than 10 deep"),
    ])
    func `an error names the file, the line and the cause`(line: String, message: String) {
        let error = #expect(throws: PolicyError.self) { try zone(DNSFixture.start + line) }
        #expect(error?.description.contains(message) == true)
    }

    @Test(arguments: [
        ("www CNAME web.example.test", "is the dot at its end missing?"),
        ("child NS ns.child", "the name server ns.child.example.test. has no A or AAAA record"),
        ("a.child TXT a\nchild NS b.", "the record is never served"),
        ("www CNAME 192.0.2.1", "the CNAME record's target must be a name, not an IP address"),
        ("www TXT “a”", "'\\u{201C}a\\u{201D}' is not ASCII; put text in straight quotes"),
        ("www 2147483648 A 192.0.2.1", "a TTL above 2147483647 counts as 0"),
        ("www.other.test. A 192.0.2.1", "www.other.test. is outside the zone example.test., and is ignored"),
        ("#www A 192.0.2.1", "'#www' is read as a name"),
        ("a.old TXT a\nold DNAME b.", "never served, because old.example.test. has a DNAME record"),
        ("@ 5 NS b.", "share a TTL; the first, 60, applies"),
    ])
    func `a likely mistake is a warning`(line: String, message: String) throws {
        #expect(
            try zone(DNSFixture.start + line).warnings.map { $0.hasPrefix("z:5: ") && $0.contains(message) } == [true])
    }

    @Test func `a zone shows at most 100 warnings`() throws {
        let warnings = try zone(DNSFixture.start + "$GENERATE 1-150 a$.other.test. TXT a").warnings
        #expect(warnings.count == 101 && warnings.last == "z: 50 more warnings are not shown")
    }

    @Test func `a DNAME record that leads to too long a name is YXDOMAIN`() throws {
        let label = String(repeating: "x", count: 60)
        let zone = DNSFixture.start + "old DNAME \(label).\(label).\(label).\nkey CNAME old\nkey KEY NOKEY 3 8"
        let content = try DNSFixture.content("zones: z", files: ["z": zone])
        #expect(content.ask("\(label).old.example.test").answers.map(\.kind) == [.redirection, .alias])
        #expect(content.ask("\(label).\(label).old.example.test").code == .nameTooLong)
        #expect(content.ask("key.example.test", DNSRecord.Kind(rawValue: 25)).answers.map(\.kind.rawValue) == [25])
    }

    @Test func `the sample has no warning, and a repeated record counts once`() throws {
        #expect(try zone(DNSFixture.sample()).warnings == [])
        #expect(try zone(DNSFixture.start + DNSFixture.start).recordCount == 2)
    }

    @Test(arguments: Search.seeds(1, of: 1...100))
    func `a damaged file is read or rejected with its name`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let text = try DNSFixture.sample() + DNSFixture.sample("types.zone")
        let sample = text.split(separator: "\n").dropFirst(7).map { Array($0.utf8) }
        let alphabet = Array("\\\"();.@*$# \n09aZ".utf8)
        for _ in 0..<1500 {
            var bytes = sample[.random(in: sample.indices, using: &random)]
            for _ in 0..<2 {
                bytes[.random(in: bytes.indices, using: &random)] =
                    alphabet[.random(in: alphabet.indices, using: &random)]
            }
            do {
                _ = try zone(DNSFixture.start + String(decoding: bytes, as: UTF8.self))
            } catch {
                #expect(error.description.hasPrefix("z:"))
            }
        }
    }
}
