import ApusDocuments
import ApusText
import Foundation

/// Reads the records of a master file (RFC 1035, 5; `$TTL` of RFC 2308; BIND's `$GENERATE`).
struct ZoneFile {
    /// A record with a name, and where it is written.
    struct Line {
        let owner: DNSName
        let record: DNSRecord
        let file: String
        let number: Int

        func error(_ message: String) -> PolicyError { PolicyError(message, file: file, line: number) }
    }

    /// The state that an included file inherits, and cannot change for the file that includes it.
    private struct Scope {
        var origin: DNSName?
        /// The origin that the file's name suggests.
        var guess: DNSName?
        var owner: DNSName?
        var depth: Int = 0
    }

    /// With this many `$INCLUDE`s, files probably include each other.
    static let maximumIncludes = 10_000
    private static let maximumDepth = 10
    static let maxGeneratedRecords: Int = 1 << 20
    /// The limit for all files, generated lines and record data of a zone together.
    static let maxTotalBytes: Int = 256 << 20

    private(set) var lines: [Line] = []
    private(set) var warnings: [String] = []
    private let mainPath: String
    private let read: (String) throws(PolicyError) -> [UInt8]
    private var defaultTimeToLive: UInt32?
    private var includes = 0
    private var generatedRecords: Int = 0
    private var totalBytes: Int = 0

    /// `origin` may be nil if the file gives it by `$ORIGIN`, by an absolute name in its SOA record, or by a file name
    /// like `example.com.zone` or `db.example.com`. `read` returns the content of a file.
    init(at path: String, origin: DNSName?, read: @escaping (String) throws(PolicyError) -> [UInt8]) throws(PolicyError)
    {
        self.read = read
        mainPath = path
        try load(path, Scope(origin: origin, guess: Self.origin(inNameOf: path)))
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

    private mutating func load(_ path: String, _ outer: Scope) throws(PolicyError) {
        let bytes: [UInt8] = try read(path)
        totalBytes += bytes.count
        var lexer: ZoneLexer
        do {
            // BIND takes every file byte for byte.
            lexer = ZoneLexer(try TextFile.asciiCompatible(bytes), file: path)
        } catch {
            throw PolicyError(error.description, file: path)
        }
        var scope: Scope = outer
        while let entry = try lexer.next() {
            var reader: ZoneEntryReader = ZoneEntryReader(entry, file: path, origin: scope.origin ?? scope.guess)
            let first: ZoneLexer.Word = entry.words[0]
            if first.raw.first == UInt8(ascii: "$") {
                try directive(&reader, in: path, &scope)
            } else if !entry.isIndented, first.raw.first == UInt8(ascii: "#") || first.raw.starts(with: "//".utf8) {
                guard (try? record(entry, &reader, in: path, &scope)) != nil else {
                    throw reader.error("a comment begins with ';'")
                }
                reader.warn("\(first.shown) is read as a name; a comment begins with ';'")
            } else {
                try record(entry, &reader, in: path, &scope)
            }
            warnings += reader.warnings
            try checkSize(reader)
        }
    }

    private mutating func directive(_ reader: inout ZoneEntryReader, in path: String, _ scope: inout Scope)
        throws(PolicyError)
    {
        let word: ZoneLexer.Word = try reader.word("")
        switch word.text.uppercased() {
        case "$ORIGIN":
            // Without an earlier origin, a name without a trailing dot can only be meant as absolute.
            reader.origin = scope.origin ?? .root
            scope.origin = try reader.name("the origin")
        case "$TTL": defaultTimeToLive = try reader.timeToLive()
        case "$GENERATE": try generate(&reader, in: path)
        // `$DATE` matters only in a cache dump, so its value is ignored.
        case "$DATE": _ = try reader.read(.timestamp, "the date")
        case "$INCLUDE":
            let file: String = String(decoding: try reader.word("the file").raw.prefix(Int(PATH_MAX)), as: UTF8.self)
            let origin: DNSName? = reader.words.isEmpty ? reader.origin : try reader.name("the origin")
            includes += 1
            guard scope.depth < Self.maximumDepth, includes <= Self.maximumIncludes else {
                throw reader.error(
                    "more than \(Self.maximumIncludes) files are included, or they are nested more than \(Self.maximumDepth) deep"
                )
            }
            try load(locate(file, from: path), Scope(origin: origin, owner: scope.owner, depth: scope.depth + 1))
        default:
            throw reader.error(
                "\(word.shown) is not supported; the directives are $ORIGIN, $TTL, $INCLUDE and $GENERATE")
        }
        try reader.end()
    }

    /// BIND resolves a relative path in its working directory, which usually is that of the zone file or ours.
    private func locate(_ file: String, from path: String) -> String {
        guard !file.hasPrefix("/") else { return file }
        let candidates: [String] = [path, mainPath, ""].map { beside in
            (beside.lastIndex(of: "/").map { String(beside[...$0]) } ?? "") + file
        }
        return candidates.first { FileManager.default.fileExists(atPath: $0) } ?? candidates[0]
    }

    private mutating func record(
        _ entry: ZoneLexer.Entry, _ reader: inout ZoneEntryReader, in path: String, _ scope: inout Scope
    ) throws(PolicyError) {
        if !entry.isIndented { scope.owner = try reader.name("the name") }
        guard let owner = scope.owner else {
            throw reader.error("the first record needs a name at the start of its line")
        }
        let (timeToLive, syntax): (UInt32?, RecordSyntax) = try reader.header()
        let record: DNSRecord = try reader.record(syntax)
        if scope.origin == nil, record.kind == .authority { scope.origin = owner }
        try add(record, of: owner, timeToLive: timeToLive, file: path, line: entry.words[0].line)
    }

    /// Reads `$GENERATE range name [TTL] [class] type data`.
    private mutating func generate(_ reader: inout ZoneEntryReader, in path: String) throws(PolicyError) {
        let range: (start: Int, step: Int, count: Int) = try reader.value(
            "the range", "start-stop or start-stop/step", GenerateTemplate.range)
        generatedRecords += range.count
        guard generatedRecords <= Self.maxGeneratedRecords else {
            throw reader.error("a zone can generate at most \(Self.maxGeneratedRecords) records")
        }
        let name: ZoneLexer.Word = try reader.word("the name")
        let (timeToLive, syntax): (UInt32?, RecordSyntax) = try reader.header()
        let data: ZoneLexer.Word = try reader.word("the data")
        guard reader.words.isEmpty else { throw reader.error("put data of several words in one pair of quotes") }
        guard let names = GenerateTemplate(name.raw),
            let values = GenerateTemplate(data.isQuoted ? data.raw.replacing(#"\""#.utf8, with: "\"".utf8) : data.raw)
        else {
            throw reader.error("expected ${offset}, ${offset,width} or ${offset,width,base} with d, o, x, X, n or N")
        }
        totalBytes += range.count * (names.maxBytes + values.maxBytes)
        for index in 0..<range.count {
            try checkSize(reader)
            let counter: Int = range.start + index * range.step
            var lexer: ZoneLexer = ZoneLexer(values.expanded(for: counter), file: path, line: data.line)
            let words: [ZoneLexer.Word] =
                try [name.with(raw: names.expanded(for: counter))] + (lexer.next()?.words ?? [])
            var line: ZoneEntryReader = ZoneEntryReader(
                ZoneLexer.Entry(words: words), file: path, origin: reader.origin)
            let owner: DNSName = try line.name("the name")
            try add(line.record(syntax), of: owner, timeToLive: timeToLive, file: path, line: name.line)
            if index == 0 { warnings += line.warnings }
        }
    }

    private mutating func add(_ record: DNSRecord, of owner: DNSName, timeToLive: UInt32?, file: String, line: Int)
        throws(PolicyError)
    {
        // Without `$TTL`, use the previous record's TTL or the SOA's minimum, as BIND does.
        if timeToLive ?? defaultTimeToLive ?? lines.last?.record.timeToLive == nil, record.kind == .authority {
            defaultTimeToLive = record.negativeSeconds
        }
        guard let seconds = timeToLive ?? defaultTimeToLive ?? lines.last?.record.timeToLive else {
            throw PolicyError("the record has no TTL; put a line like '$TTL 1h' before it", file: file, line: line)
        }
        var record: DNSRecord = record
        record.timeToLive = seconds
        totalBytes += record.data.count
        lines.append(Line(owner: owner, record: record, file: file, number: line))
    }

    private func checkSize(_ reader: ZoneEntryReader) throws(PolicyError) {
        guard totalBytes > Self.maxTotalBytes else { return }
        throw reader.error("the zone expands to more than \(Self.maxTotalBytes >> 20) MiB")
    }
}

extension DNSRecord {
    /// The last number of an SOA record.
    var negativeSeconds: UInt32 { data.suffix(4).reduce(0) { $0 << 8 | UInt32($1) } }
}
