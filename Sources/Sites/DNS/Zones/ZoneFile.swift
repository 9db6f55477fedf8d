import ApusDocuments

/// Reads the records of a master file (RFC 1035, 5; `$TTL` of RFC 2308).
struct ZoneFile {
    /// A record with a name, and where it is written.
    struct Line {
        let owner: DNSName
        let record: DNSRecord
        let file: String
        let number: Int

        func error(_ message: String) -> PolicyError { PolicyError(message, file: file, line: number) }
    }

    /// With this many `$INCLUDE`s, files probably include each other.
    static let maximumIncludes = 100
    private static let maximumDepth = 10

    private(set) var lines: [Line] = []
    private let read: (String) throws(PolicyError) -> String
    private var defaultTimeToLive: UInt32?
    private var includes = 0

    /// - Parameters:
    ///   - origin: nil if the file says it, by `$ORIGIN`, by an absolute name of its SOA record, or by being called
    ///     `example.com.zone` or `db.example.com`.
    ///   - read: gives the text at a path.
    init(at path: String, origin: DNSName?, read: @escaping (String) throws(PolicyError) -> String) throws(PolicyError)
    {
        self.read = read
        try include(path, origin: origin, guess: Self.origin(inNameOf: path), depth: 0)
        if let origin, let start = lines.first(where: { $0.record.kind == .authority }), start.owner != origin {
            throw start.error("the SOA record is for \(start.owner), but the zone was given as \(origin)")
        }
    }

    private static func origin(inNameOf path: String) -> DNSName? {
        var labels = path.split(separator: "/").last?.lowercased().split(separator: ".").map(String.init) ?? []
        guard labels.count > 2 else { return nil }
        if labels.last == "zone" || labels.last == "db" {
            labels.removeLast()
        } else if labels.removeFirst() != "db" {
            return nil
        }
        return DNSName(labels: labels)
    }

    private mutating func include(_ path: String, origin: DNSName?, guess: DNSName?, depth: Int) throws(PolicyError) {
        var (lexer, origin, owner) = (ZoneLexer(try read(path), file: path), origin, DNSName?.none)
        while let entry = try lexer.next() {
            var reader = ZoneEntryReader(entry, file: path, origin: origin ?? guess)
            let first = entry.words[0]
            if first.raw.first == UInt8(ascii: "$") {
                switch try reader.word("").text.uppercased() {
                case "$ORIGIN":
                    // With nothing before it, a name without its last dot can only be meant as absolute.
                    reader.origin = origin ?? .root
                    origin = try reader.name("the origin")
                case "$TTL": defaultTimeToLive = try reader.seconds("the TTL")
                case "$INCLUDE":
                    let file = try reader.word("the file").text
                    let inner = reader.words.isEmpty ? origin ?? guess : try reader.name("the origin")
                    includes += 1
                    guard depth < Self.maximumDepth, includes <= Self.maximumIncludes else {
                        throw reader.error(
                            "more than \(Self.maximumIncludes) files are included, or \(Self.maximumDepth) in each other"
                        )
                    }
                    let folder = file.hasPrefix("/") ? nil : path.lastIndex(of: "/").map { path[...$0] }
                    try include((folder ?? "") + file, origin: inner, guess: nil, depth: depth + 1)
                default: throw reader.error("\(first.shown) is not supported; there are $ORIGIN, $TTL and $INCLUDE")
                }
                try reader.end()
                continue
            }
            if !entry.isIndented {
                guard first.raw.first != UInt8(ascii: "#"), !first.text.hasPrefix("//") else {
                    throw reader.error("a comment begins with ';'")
                }
                owner = try reader.name("the name")
            }
            guard let owner else { throw reader.error("the first record needs a name at the start of its line") }
            let record = try record(&reader)
            if origin == nil, record.kind == .authority { origin = owner }
            lines.append(Line(owner: owner, record: record, file: path, number: first.line))
        }
    }

    /// The TTL and the class may be left out, and come in any order.
    private mutating func record(_ reader: inout ZoneEntryReader) throws(PolicyError) -> DNSRecord {
        var (timeToLive, hasClass) = (UInt32?.none, false)
        while let word = reader.words.first?.text.uppercased() {
            if timeToLive == nil, word.first?.isNumber == true {
                timeToLive = try reader.seconds("the TTL")
            } else if !hasClass, ["IN", "CH", "HS", "CS"].contains(word) || word.hasPrefix("CLASS") {
                _ = try reader.word("")
                guard word == "IN" || word == "CLASS1" else { throw reader.error("only the class IN is supported") }
                hasClass = true
            } else {
                break
            }
        }
        var record = try reader.record()
        // Without `$TTL`, as BIND: that of the record before, or the last number of the SOA record.
        if timeToLive ?? defaultTimeToLive ?? lines.last?.record.timeToLive == nil, record.kind == .authority {
            defaultTimeToLive = record.negativeSeconds
        }
        guard let seconds = timeToLive ?? defaultTimeToLive ?? lines.last?.record.timeToLive else {
            throw reader.error("the record has no TTL; put a line like '$TTL 1h' before it")
        }
        record.timeToLive = seconds
        return record
    }
}

extension DNSRecord {
    /// The last number of an SOA record.
    var negativeSeconds: UInt32 { data.suffix(4).reduce(0) { $0 << 8 | UInt32($1) } }
}
