struct RecordSyntax: Sendable {
    indirect enum Field: Sendable {
        case name, ipv4, ipv6
        /// A decimal number, or one of the mnemonics.
        case number(bytes: Int, mnemonics: [String: UInt64] = [:])
        /// Seconds, or a time like `1h30m`.
        case period
        /// A length-prefixed string of up to 255 bytes.
        case string
        /// One or more of `string`, to the end.
        case strings
        /// One word of any length, to the end.
        case unbounded
        /// Digits in any number of words, to the end.
        case hex, base64
        /// Hexadecimal numbers between separators, as in `00-00-5e-00-53-2a`.
        case groups(count: Int, bytes: Int, separator: Character)
        /// The type of a record.
        case type
        /// `YYYYMMDDHHMMSS` in UTC.
        case timestamp
        case keyFlags
        /// A last field that may be left out.
        case optional(Field)
        /// The rest of a record, with a grammar of its own.
        case compound(Compound)
    }

    enum Compound {
        case location, serviceParameters, addressPrefixes, partialAddress, securityGateway, multicastRelay
        case hostIdentity, nsapAddress, atmAddress, services, typeWindows, typeBitmap, salt, objectData
    }

    let mnemonic: String
    let kind: DNSRecord.Kind
    /// Empty for a type that is only written as in RFC 3597.
    let fields: [(name: String, field: Field)]

    init(_ mnemonic: String, _ number: UInt16, _ fields: KeyValuePairs<String, Field>) {
        (self.mnemonic, kind, self.fields) = (mnemonic, DNSRecord.Kind(rawValue: number), fields.map { ($0, $1) })
    }

    private static let byMnemonic: [String: RecordSyntax] = Dictionary(
        uniqueKeysWithValues: all.map { ($0.mnemonic, $0) })
    private static let byNumber: [UInt16: RecordSyntax] = Dictionary(
        uniqueKeysWithValues: all.map { ($0.kind.rawValue, $0) })

    /// Looks up a mnemonic in capitals, or a name like `TYPE65`.
    static func named(_ text: String) -> RecordSyntax? {
        guard text.hasPrefix("TYPE"), let number = UInt16(text.dropFirst(4)) else { return byMnemonic[text] }
        return byNumber[number] ?? RecordSyntax(text, number, [:])
    }

    /// Validates data in the generic syntax, and lowercases its names. Returns nil if it does not match this type.
    func normalized(_ data: [UInt8]) -> [UInt8]? {
        var (result, rest) = (data, data[...])
        for (_, field) in fields {
            var length: Int
            switch field {
            case .name:
                guard let name = DNSName(startOf: rest) else { return nil }
                result.replaceSubrange(name.wire.indices, with: name.wire.map(DNSName.lowercased))
                length = name.wire.count
            case .type, .keyFlags: length = 2
            case .ipv4, .period, .timestamp: length = 4
            case .ipv6: length = 16
            case .number(let bytes, _): length = bytes
            case .groups(let count, let bytes, _): length = count * bytes
            case .string: length = 1 + Int(rest.first ?? 0)
            case .strings:
                length = 1 + Int(rest.first ?? 0)
                while length < rest.count { length += 1 + Int(rest[rest.startIndex + length]) }
            case .unbounded, .hex, .base64, .optional, .compound: length = rest.count
            }
            guard length <= rest.count else { return nil }
            rest = rest.dropFirst(length)
        }
        return rest.isEmpty || fields.isEmpty ? result : nil
    }
}
