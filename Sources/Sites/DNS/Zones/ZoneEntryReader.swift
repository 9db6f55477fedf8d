import ApusDocuments
import ApusPatterns

/// Parses the words of one zone file entry, from left to right.
struct ZoneEntryReader {
    /// RFC 2181, 8.
    private static let maxTimeToLive: UInt32 = UInt32(Int32.max)
    /// The most that fits into a message with the longest question and EDNS.
    static let maximumDataBytes = 65_000
    /// Unsupported, because DNSSEC requires adding these records to other responses.
    private static let signatureTypes: Set<String> = ["RRSIG", "NSEC", "NSEC3"]

    private let file: String
    var origin: DNSName?
    private(set) var words: ArraySlice<ZoneLexer.Word>
    private(set) var line: Int
    /// Probable mistakes that BIND loads too.
    private(set) var warnings: [String] = []

    init(_ entry: ZoneLexer.Entry, file: String, origin: DNSName?) {
        (words, line, self.file, self.origin) = (entry.words[...], entry.words[0].line, file, origin)
    }

    func error(_ message: String) -> PolicyError { PolicyError(message, file: file, line: line) }

    mutating func warn(_ message: String) { warnings.append(error(message).description) }

    mutating func word(_ what: String) throws(PolicyError) -> ZoneLexer.Word {
        guard let word = words.popFirst() else { throw error("\(what) is missing") }
        line = word.line
        if !word.isQuoted, !word.isASCII {
            warn("\(word.shown) is not ASCII; put text in straight quotes, and write international names as xn--…")
        }
        return word
    }

    mutating func end() throws(PolicyError) {
        guard !words.isEmpty else { return }
        let extra = try word("")
        throw error("\(extra.shown) is an unexpected extra field; a comment begins with ';'")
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
        return try value(what, "seconds or a time like 1h30m, up to \(UInt32.max) seconds") { text in
            var (total, rest) = (UInt64.zero, text.lowercased()[...])
            repeat {
                let digits = rest.prefix(while: \.isNumber)
                rest = rest.dropFirst(digits.count)
                guard let count = UInt32(digits), let unit = units[rest.popFirst() ?? "s"] else { return nil }
                total += UInt64(count) * unit
                guard total <= UInt32.max else { return nil }
            } while !rest.isEmpty
            return UInt32(total)
        }
    }

    mutating func timeToLive() throws(PolicyError) -> UInt32 {
        let seconds: UInt32 = try seconds("the TTL")
        guard seconds > Self.maxTimeToLive else { return seconds }
        warn("a TTL above \(Self.maxTimeToLive) counts as 0")
        return 0
    }

    /// Reads the TTL and the class, which may be left out and come in any order, and the type.
    mutating func header() throws(PolicyError) -> (timeToLive: UInt32?, syntax: RecordSyntax) {
        var seconds: UInt32?
        var hasClass: Bool = false
        while let text = words.first?.text.uppercased() {
            if seconds == nil, text.first?.isNumber == true {
                seconds = try timeToLive()
            } else if !hasClass, ["IN", "CH", "HS", "CS"].contains(text) || text.hasPrefix("CLASS") {
                _ = try word("")
                guard text == "IN" || text == "CLASS1" else { throw error("only the class IN is supported") }
                hasClass = true
            } else {
                break
            }
        }
        let type: ZoneLexer.Word = try word("the type")
        guard let syntax = RecordSyntax.named(type.text.uppercased()) else {
            let hint: String = EditDistance.hint(for: type.text.uppercased(), among: RecordSyntax.all.map(\.mnemonic))
            throw error("\(type.shown) is not a known type (others are written like 'TYPE999 \\# 3 000100')\(hint)")
        }
        guard !syntax.kind.isMeta, syntax.kind.rawValue != 0 else {
            throw error("records of the type \(syntax.mnemonic) are not supported")
        }
        guard !Self.signatureTypes.contains(syntax.mnemonic) else {
            throw error(
                "\(syntax.mnemonic) records belong to a signed zone, which is not supported; use the unsigned file")
        }
        return (seconds, syntax)
    }

    /// Reads the data, which end the entry.
    mutating func record(_ syntax: RecordSyntax) throws(PolicyError) -> DNSRecord {
        var data: [UInt8] = []
        // In a TXT record, `\#` without a length is text.
        let hasLength: Bool = words.dropFirst().first?.text.first?.isNumber == true
        if words.first?.text == "\\#", words.first?.isQuoted == false, hasLength || syntax.kind != .text {
            data = try genericData(syntax)
        } else if syntax.fields.isEmpty {
            throw error("the data of \(syntax.mnemonic) must be written as '\\# LENGTH HEX'")
        } else {
            for (name, field) in syntax.fields { data += try read(field, "the \(syntax.mnemonic) record's \(name)") }
        }
        try end()
        guard data.count <= Self.maximumDataBytes else {
            throw error("the record has more than \(Self.maximumDataBytes) bytes")
        }
        return DNSRecord(kind: syntax.kind, data: data)
    }

    /// RFC 3597, 5.
    private mutating func genericData(_ syntax: RecordSyntax) throws(PolicyError) -> [UInt8] {
        words.removeFirst()
        let length = try value("the length", "a number of bytes") { UInt16($0) }
        let data = words.isEmpty ? [] : try read(.hex, "the data")
        guard data.count == length else { throw error("the length is \(length), but \(data.count) bytes follow") }
        guard let data = syntax.normalized(data) else {
            throw error("the bytes are not a valid \(syntax.mnemonic) record")
        }
        return data
    }

    mutating func value<Value>(_ what: String, _ expected: String, _ convert: (String) -> Value?)
        throws(PolicyError) -> Value
    {
        let word = try word(what)
        guard let value = convert(word.text) else { throw error("\(what): expected \(expected), found \(word.shown)") }
        return value
    }

    func unescaped(_ word: ZoneLexer.Word, separator: UInt8? = nil) throws(PolicyError) -> [[UInt8]] {
        guard let parts = word.unescaped(separator: separator) else {
            throw error("\(word.shown) has a backslash without a character or three digits up to 255 after it")
        }
        return parts
    }
}
