import ApusPrimitives

/// Publishes a key-value table as numbered changes, which other sites read in pages. Only each key's latest change is
/// kept, so an offline reader causes no backlog.
///
/// The feed is kept only in memory, so its numbers start over at each restart. Readers notice a restart by the feed's
/// new random ID, and then read from the beginning.
struct ChangeFeed: Sendable {
    struct Cursor: Sendable, Equatable {
        /// The random ID of the feed that was read. If the feed now has another ID, reading restarts at the beginning.
        var feed: UInt64 = 0
        var number: UInt64 = 0
    }

    struct Page: Sendable {
        var cursor: Cursor
        var isLast: Bool
        var changes: [(key: Bytes, value: Bytes?)] = []
    }

    struct Copy: Sendable {
        private(set) var cursor = Cursor()
        private(set) var table: [Bytes: Bytes] = [:]

        mutating func take(_ page: Page) {
            if page.cursor.feed != cursor.feed { table = [:] }
            for (key, value) in page.changes { table[key] = value }
            cursor = page.cursor
        }
    }

    /// The maximum number of tombstones (deleted keys). When there are more, all tombstones are dropped, and the other
    /// sites fetch all keys again.
    static let maxRemoved = 4096

    private var head = Cursor(feed: .random(in: 1 ... .max))
    private var entries: [Bytes: (number: UInt64, value: Bytes?)] = [:]

    mutating func publish(_ table: [Bytes: Bytes]) {
        for key in Set(table.keys).union(entries.keys).filter({ table[$0] != entries[$0]?.value }).sorted() {
            head.number += 1
            entries[key] = (head.number, table[key])
        }
        guard entries.count - table.count > Self.maxRemoved else { return }
        entries = entries.filter { $0.value.value != nil }
        head.feed = .random(in: 1 ... .max)
    }

    func page(after cursor: Cursor, _ settings: SiteSettings) -> Page {
        var page = Page(cursor: head, isLast: true)
        guard cursor != head else { return page }
        let after = cursor.feed == head.feed ? cursor.number : 0
        var (bytes, last) = (0, after)
        for (key, entry) in entries.filter({ $0.value.number > after }).sorted(by: { $0.value.number < $1.value.number }
        ) {
            if !page.changes.isEmpty, page.changes.count >= settings.pageEntries || bytes >= settings.pageBytes {
                (page.cursor.number, page.isLast) = (last, false)
                break
            }
            page.changes.append((key, entry.value))
            (bytes, last) = (bytes + key.count + (entry.value?.count ?? 0), entry.number)
        }
        return page
    }
}

extension ChangeFeed.Cursor {
    init(from reader: inout ByteReader) throws {
        self.init(feed: try reader.read(), number: try reader.read())
    }

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(feed)
        writer.write(number)
        return writer.bytes
    }
}

extension ChangeFeed.Page {
    init(decoding bytes: [UInt8]) throws {
        var reader = ByteReader(bytes)
        self.init(cursor: try ChangeFeed.Cursor(from: &reader), isLast: try reader.read(UInt8.self) == 1)
        while reader.remaining > 0 { changes.append((try reader.readBytes(), try reader.readOptionalBytes())) }
    }

    var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: cursor.encoded + [isLast ? 1 : 0])
        for (key, value) in changes {
            writer.write(key)
            writer.write(optional: value)
        }
        return writer.bytes
    }
}

extension ByteWriter {
    mutating func write(optional value: Bytes?) {
        write(UInt8(value == nil ? 0 : 1))
        if let value { write(value) }
    }
}

extension ByteReader {
    mutating func readOptionalBytes() throws -> Bytes? { try read(UInt8.self) == 0 ? nil : readBytes() }
}
