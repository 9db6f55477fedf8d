#if DEBUG
    @testable import ApusDNS
    import ApusPrimitives
    import ApusSiteHealth
    import Foundation
    import NIOCore

    extension Harness {
        private static let typesZone: String = surely {
            let path = URL(filePath: #filePath).appending(path: "../../../Sites/Peers/DNS/types.zone").standardized
            // These names come from /etc/protocols and /etc/services, which a minimal system lacks.
            return try String(contentsOf: path, encoding: .utf8).replacing("TCP smtp", with: "6 25")
        }
        private static let moreRecords: [String] = [
            "*.any CNAME alias", "sub NS a.sub\na.sub A 192.0.2.1", "in DNAME @\nx.y CNAME z.in", "$INCLUDE other in2",
        ]
        private static let authority: DNSAuthority = surely {
            try load(Array((typesZone + moreRecords.joined(separator: "\n")).utf8)).authority
        }

        static let dns = Harness(name: "dns") {
            let options: [UInt8] = [0, 0, 41, 16, 0, 0, 0, 128, 0, 0, 11, 0, 8, 0, 7, 0, 1, 24, 0, 192, 0, 2]
            let questions: [(String, UInt16)] = [("mail", 15), ("a.any", 1), ("b.sub", 1), ("x.y.in", 28), ("no", 255)]
            return questions.compactMap { name, type in
                DNSName(name + ".example.test").map { query($0, type: type, additionals: 1) + options }
            }
        } run: { input in
            try ask(authority, input)
        }

        static let zone = Harness(name: "zone") {
            let lines: [String] = typesZone.split(separator: "\n").map(String.init)
            let start: String = "$ORIGIN example.test.\n$TTL 1h\n@ SOA ns me 1 2 3 4 5\n@ NS a.b.\n"
            return utf8((lines.dropFirst(5) + moreRecords).map { start + $0 + "\n" })
        } run: { input in
            // A zone may generate a million records, which takes longer than an input may.
            for line in input.split(separator: 0x0A) where line.map(DNSName.lowercased).starts(with: "$gen".utf8) {
                if line.split(whereSeparator: { !(0x30...0x39).contains($0) }).contains(where: { $0.count > 3 }) {
                    throw Rejected()
                }
            }
            let (authority, lines) = try load(input)
            for line in lines.suffix(4) { try ask(authority, query(line.owner, type: line.record.kind.rawValue)) }
        }

        private static func load(_ text: [UInt8]) throws -> (authority: DNSAuthority, lines: [ZoneFile.Line]) {
            let file = try ZoneFile(at: "z", origin: nil) { $0 == "z" ? text : Array("a 1 TXT included\n".utf8) }
            var content = DNSContent()
            try content.add(AuthoritativeZone(file.lines, file: "z"), file: "z")
            return (DNSAuthority(content, view: SiteView()), file.lines)
        }

        private static func query(_ name: DNSName, type: UInt16, additionals: UInt8 = 0) -> [UInt8] {
            let header: [UInt8] = [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, additionals]
            return header + name.wire + type.networkBytes + [0, 1]
        }

        /// The response must fit into the client's datagram, and be well formed.
        private static func ask(_ authority: DNSAuthority, _ message: [UInt8]) throws {
            guard let query = DNSQuery(ByteBuffer(bytes: message)) else { throw Rejected() }
            var encoder = DNSEncoder()
            encoder.encode(authority.answer(query, from: .unspecified, luck: 0), for: query, isDatagram: true)
            var response: ByteBuffer = encoder.message
            precondition(response.readableBytes <= max(512, query.datagramBytes ?? 0))
            guard query.fault == nil else { throw Rejected() }
            // With its flags cleared, the response can be parsed as a query.
            response.setInteger(UInt16(0), at: 2)
            precondition(DNSQuery(response).map { $0.fault == nil && $0.name == query.name } == true)
        }
    }
#endif
