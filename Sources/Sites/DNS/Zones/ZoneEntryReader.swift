import ApusDocuments
import ApusPatterns
import ApusPrimitives

/// Takes the words of one entry of a zone file, from the left.
struct ZoneEntryReader {
    /// RFC 2181, 8.
    private static let maximumSeconds = UInt64(Int32.max)
    /// What fits into a message beside the longest question and EDNS.
    static let maximumDataBytes = 65_000
    /// DNAME, RRSIG, NSEC, NSEC3 and NSEC3PARAM change how other names must be answered.
    private static let unsupported: [String: UInt16] = [
        "DNAME": 39, "RRSIG": 46, "NSEC": 47, "NSEC3": 50, "NSEC3PARAM": 51,
    ]

    private let file: String
    var origin: DNSName?
    private(set) var words: ArraySlice<ZoneLexer.Word>
    /// Of the word that was taken last.
    private(set) var line: Int

    init(_ entry: ZoneLexer.Entry, file: String, origin: DNSName?) {
        (words, line, self.file, self.origin) = (entry.words[...], entry.words[0].line, file, origin)
    }

    func error(_ message: String) -> PolicyError { PolicyError(message, file: file, line: line) }

    mutating func word(_ what: String) throws(PolicyError) -> ZoneLexer.Word {
        guard let word = words.popFirst() else { throw error("\(what) is missing") }
        line = word.line
        return word
    }

    mutating func end() throws(PolicyError) {
        guard !words.isEmpty else { return }
        let extra = try word("")
        throw error("\(extra.shown) is one word too many; a comment begins with ';'")
    }

    mutating func name(_ what: String) throws(PolicyError) -> DNSName {
        let word = try word(what)
        if word.text == "." { return .root }
        var labels = word.text == "@" ? [] : try unescaped(word, separator: UInt8(ascii: "."))
        let isAbsolute = labels.count > 1 && labels.last == []
        if isAbsolute { labels.removeLast() }
        guard let parent = isAbsolute ? .root : origin else {
            throw error(
                "\(word.shown) is relative to an unknown name; begin the file with a line like '$ORIGIN example.com.'")
        }
        guard let name = DNSName(labels, under: parent) else {
            throw error("\(what) \(word.shown) is not a name: a label has 1 to 63 bytes, and a name at most 255")
        }
        return name
    }

    mutating func seconds(_ what: String) throws(PolicyError) -> UInt32 {
        let units: [Character: UInt64] = ["s": 1, "m": 60, "h": 3600, "d": 86_400, "w": 604_800]
        return try value(what, "seconds or a time like 1h30m, up to \(Self.maximumSeconds) seconds") { text in
            var (total, rest) = (UInt64.zero, text.lowercased()[...])
            repeat {
                let digits = rest.prefix(while: \.isNumber)
                rest = rest.dropFirst(digits.count)
                guard let count = UInt32(digits), let unit = units[rest.popFirst() ?? "s"] else { return nil }
                total += UInt64(count) * unit
                guard total <= Self.maximumSeconds else { return nil }
            } while !rest.isEmpty
            return UInt32(total)
        }
    }

    /// The type and the data, which end the entry.
    mutating func record() throws(PolicyError) -> DNSRecord {
        let type = try word("the type")
        let mnemonic = type.text.uppercased()
        let number = mnemonic.hasPrefix("TYPE") ? UInt16(mnemonic.dropFirst(4)) : Self.unsupported[mnemonic]
        let syntax = RecordSyntax.all.first { $0.kind.rawValue == number || $0.mnemonic == mnemonic }
        guard let kind = syntax?.kind ?? number.map(DNSRecord.Kind.init) else {
            let hint = EditDistance.hint(for: mnemonic, among: RecordSyntax.all.map(\.mnemonic))
            throw error("\(type.shown) is not a known type (others are written like 'TYPE65 \\# 3 000100')\(hint)")
        }
        guard !kind.isMeta, kind.rawValue != 0, !Self.unsupported.values.contains(kind.rawValue) else {
            throw error("records of the type \(mnemonic) are not supported")
        }
        var data: [UInt8] = []
        if words.first?.text == "\\#", words.first?.isQuoted == false {
            data = try genericData(syntax)
        } else if let syntax {
            for (name, field) in syntax.fields { data += try read(field, "the \(syntax.mnemonic) record's \(name)") }
        } else {
            throw error("the data of \(mnemonic) must be written as '\\# LENGTH HEX'")
        }
        try end()
        guard data.count <= Self.maximumDataBytes else {
            throw error("the record has more than \(Self.maximumDataBytes) bytes")
        }
        return DNSRecord(kind: kind, data: data)
    }

    /// RFC 3597, 5.
    private mutating func genericData(_ syntax: RecordSyntax?) throws(PolicyError) -> [UInt8] {
        words.removeFirst()
        let length = try value("the length", "a number of bytes") { UInt16($0) }
        let data = words.isEmpty ? [] : try read(.hex, "the data")
        guard data.count == length else { throw error("the length is \(length), but \(data.count) bytes follow") }
        guard let syntax else { return data }
        guard let data = syntax.normalized(data) else { throw error("the bytes are no \(syntax.mnemonic) record") }
        return data
    }

    private mutating func read(_ field: RecordSyntax.Field, _ what: String) throws(PolicyError) -> [UInt8] {
        switch field {
        case .name:
            guard words.first.flatMap({ ClientAddress($0.text) }) == nil else {
                throw error("\(what) must be a name, not an IP address")
            }
            return Array(try name(what).wire)
        case .ipv4:
            return try value(what, "an IPv4 address") {
                IPAddress.bytes(of: $0).flatMap { $0.count == 4 ? $0 : nil }
            }
        case .ipv6:
            return try value(what, "an IPv6 address") {
                IPAddress.bytes(of: $0).flatMap { $0.count == 16 ? $0 : nil }
            }
        case .period: return try seconds(what).networkBytes
        case .number(let bytes):
            let limit = UInt64(1) << (8 * bytes)
            return try value(what, "a number from 0 to \(limit - 1)") {
                UInt64($0).flatMap { $0 < limit ? Array($0.networkBytes.suffix(bytes)) : nil }
            }
        case .unbounded: return try unescaped(word(what))[0]
        case .string:
            let bytes = try read(.unbounded, what)
            guard let length = UInt8(exactly: bytes.count) else {
                throw error("\(what) has \(bytes.count) bytes; split it into quoted parts of at most 255")
            }
            return [length] + bytes
        case .strings:
            var data: [UInt8] = []
            repeat { data += try read(.string, what) } while !words.isEmpty
            return data
        case .hex:
            var digits: [Int] = []
            repeat {
                digits += try value(what, "hexadecimal digits") {
                    $0.allSatisfy(\.isHexDigit) ? $0.compactMap(\.hexDigitValue) : nil
                }
            } while !words.isEmpty
            guard digits.count.isMultiple(of: 2) else { throw error("\(what) has an odd number of digits") }
            return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
        }
    }

    private mutating func value<Value>(_ what: String, _ expected: String, _ convert: (String) -> Value?)
        throws(PolicyError) -> Value
    {
        let word = try word(what)
        guard let value = convert(word.text) else { throw error("\(what): expected \(expected), found \(word.shown)") }
        return value
    }

    private func unescaped(_ word: ZoneLexer.Word, separator: UInt8? = nil) throws(PolicyError) -> [[UInt8]] {
        guard let parts = word.unescaped(separator: separator) else {
            throw error("\(word.shown) has a backslash without a character or three digits up to 255 after it")
        }
        return parts
    }
}
