/// How the data of a type of record is written.
struct RecordSyntax {
    enum Field {
        case name, ipv4, ipv6
        case number(bytes: Int)
        /// Seconds, or a time like `1h30m`.
        case period
        /// Up to 255 bytes after their length.
        case string
        /// One or more of `string`, to the end.
        case strings
        /// One word of any length, to the end.
        case unbounded
        /// Digits in any number of words, to the end.
        case hex
    }

    let mnemonic: String
    let kind: DNSRecord.Kind
    let fields: [(name: String, field: Field)]

    private init(_ mnemonic: String, _ number: UInt16, _ fields: KeyValuePairs<String, Field>) {
        (self.mnemonic, kind, self.fields) = (mnemonic, DNSRecord.Kind(rawValue: number), fields.map { ($0, $1) })
    }

    private static let byte = Field.number(bytes: 1)
    private static let short = Field.number(bytes: 2)

    static let all = [
        RecordSyntax("A", 1, ["address": .ipv4]),
        RecordSyntax("NS", 2, ["host": .name]),
        RecordSyntax("CNAME", 5, ["target": .name]),
        RecordSyntax(
            "SOA", 6,
            [
                "primary server": .name, "mailbox": .name, "serial": .number(bytes: 4), "refresh time": .period,
                "retry time": .period, "expiry time": .period, "negative TTL": .period,
            ]),
        RecordSyntax("PTR", 12, ["target": .name]),
        RecordSyntax("HINFO", 13, ["CPU": .string, "system": .string]),
        RecordSyntax("MX", 15, ["preference": short, "host": .name]),
        RecordSyntax("TXT", 16, ["text": .strings]),
        RecordSyntax("AAAA", 28, ["address": .ipv6]),
        RecordSyntax("SRV", 33, ["priority": short, "weight": short, "port": short, "host": .name]),
        RecordSyntax(
            "NAPTR", 35,
            [
                "order": short, "preference": short, "flags": .string, "service": .string, "expression": .string,
                "replacement": .name,
            ]),
        RecordSyntax("DS", 43, ["key tag": short, "algorithm": byte, "digest type": byte, "digest": .hex]),
        RecordSyntax("SSHFP", 44, ["algorithm": byte, "fingerprint type": byte, "fingerprint": .hex]),
        RecordSyntax("TLSA", 52, ["usage": byte, "selector": byte, "matching type": byte, "data": .hex]),
        RecordSyntax("SPF", 99, ["text": .strings]),
        RecordSyntax("CAA", 257, ["flags": byte, "tag": .string, "value": .unbounded]),
    ]

    /// Data that were given as bytes, with their names in lowercase; nil if they are not of this type.
    func normalized(_ data: [UInt8]) -> [UInt8]? {
        var (result, rest) = (data, data[...])
        for (_, field) in fields {
            var length: Int
            switch field {
            case .name:
                guard let name = DNSName(startOf: rest) else { return nil }
                result.replaceSubrange(name.wire.indices, with: name.wire.map(DNSName.lowercased))
                length = name.wire.count
            case .ipv4, .period: length = 4
            case .ipv6: length = 16
            case .number(let bytes): length = bytes
            case .string: length = 1 + Int(rest.first ?? 0)
            case .strings:
                length = 1 + Int(rest.first ?? 0)
                while length < rest.count { length += 1 + Int(rest[rest.startIndex + length]) }
            case .unbounded, .hex: length = rest.count
            }
            guard length <= rest.count else { return nil }
            rest = rest.dropFirst(length)
        }
        return rest.isEmpty ? result : nil
    }
}
