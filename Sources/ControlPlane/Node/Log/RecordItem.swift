import ApusPrimitives
import ApusRaft

/// One item of a log record: a byte for its kind, then its content in the `RaftCodable` encoding.
enum RecordItem: Equatable {
    case hardState(HardState)
    /// Consecutive entries, which replace the log from the first one's index onwards.
    case entries([Entry])
    /// A snapshot replaced the whole log. New entries follow the snapshot's last entry, which has `index` and `term`.
    case reset(index: LogIndex, term: Term)

    private enum Kind: UInt8 {
        case hardState = 1
        case entries = 2
        case reset = 3
    }

    static func write(_ state: HardState, to writer: inout ByteWriter) {
        writer.write(Kind.hardState.rawValue)
        state.write(to: &writer)
    }

    static func writeReset(index: LogIndex, term: Term, to writer: inout ByteWriter) {
        writer.write(Kind.reset.rawValue)
        writer.writeVariable(index.rawValue)
        writer.writeVariable(term.rawValue)
    }

    static func write(_ entries: [Entry], to writer: inout ByteWriter) {
        writer.write(Kind.entries.rawValue)
        writer.writeVariable(UInt64(entries.count))
        for entry in entries { entry.write(to: &writer) }
    }

    static func decode(_ payload: ArraySlice<UInt8>) throws(ByteReader.Malformed) -> [RecordItem] {
        var reader = ByteReader(payload)
        var items: [RecordItem] = []
        while reader.remaining > 0 {
            let start = reader.offset
            switch Kind(rawValue: try reader.read()) {
            case .hardState: items.append(.hardState(try HardState(reading: &reader)))
            case .entries: items.append(.entries(try entries(from: &reader)))
            case .reset:
                items.append(
                    .reset(index: LogIndex(try reader.readVariable()), term: Term(try reader.readVariable())))
            case nil: throw ByteReader.Malformed(offset: start, expected: "a known kind")
            }
        }
        return items
    }

    private static func entries(from reader: inout ByteReader) throws(ByteReader.Malformed) -> [Entry] {
        let count = try reader.readVariable(UInt64.self)
        var entries: [Entry] = []
        while entries.count < count {
            let start = reader.offset
            let entry = try Entry(reading: &reader)
            guard entries.last.map({ $0.index.next == entry.index }) ?? true else {
                throw ByteReader.Malformed(offset: start, expected: "the entry after \(entry.index)")
            }
            entries.append(entry)
        }
        return entries
    }
}
