import ApusPrimitives

/// The replaced and deleted versions, and the deletions, sorted by key and then by revision.
struct PastVersions: Sendable {
    /// The size of the largest value that is packed. Larger ones stay objects, which readers share instead of copying.
    static let maximumPackedValueBytes = 512

    enum Run: Sendable {
        case packed(PackedVersions)
        case large(Record)
    }

    /// Keyed by their first version.
    private(set) var runs = PersistentMap<VersionKey, Run>()

    /// - Parameter record: must be later than all stored versions of its key.
    mutating func append(_ record: Record) {
        if record.kv.value.count > Self.maximumPackedValueBytes {
            runs.insert(.large(record), for: record.versionKey)
        } else if case (let start, .packed(let packed))? = run(around: record.versionKey), !packed.isFull {
            runs.insert(.packed(packed.appending(record)), for: start)
        } else {
            runs.insert(.packed(PackedVersions(record)), for: record.versionKey)
        }
    }

    /// The latest version of `limit.key` that is not after `limit.point`.
    func last(atOrBelow limit: VersionKey) -> Record? {
        switch run(around: limit)?.value {
        case .packed(let packed): packed.last(atOrBelow: limit.point).map { packed.record($0, of: limit.key) }
        case .large(let record): record
        case nil: nil
        }
    }

    /// Removes and returns what `last(atOrBelow:)` finds.
    mutating func removeLast(atOrBelow limit: VersionKey) -> Record? {
        guard let (start, run) = run(around: limit) else { return nil }
        switch run {
        case .large(let record):
            runs.remove(start)
            return record
        case .packed(let packed):
            guard let entry = packed.last(atOrBelow: limit.point) else { return nil }
            let rest = packed.removing(entry)
            runs.remove(start)
            if let first = rest.first {
                runs.insert(.packed(rest), for: VersionKey(key: start.key, point: first.point))
            }
            return packed.record(entry, of: start.key)
        }
    }

    /// Walks the versions that are not less than `start`.
    func cursor(from start: VersionKey = VersionKey(key: .empty, point: .start(of: 0))) -> Cursor {
        Cursor(start: start, runs: runs.cursor(from: run(around: start)?.key ?? start))
    }

    private func run(around version: VersionKey) -> (key: VersionKey, value: Run)? {
        runs.last(atOrBelow: version).flatMap { $0.key.key == version.key ? $0 : nil }
    }

    struct Cursor {
        fileprivate let start: VersionKey
        fileprivate var runs: PersistentMap<VersionKey, Run>.Cursor
        fileprivate var position: (key: Bytes, packed: PackedVersions, entry: PackedVersions.Entry)?

        mutating func next() -> Record? {
            while true {
                while let (key, packed, entry) = position {
                    position = packed.entry(after: entry).map { (key, packed, $0) }
                    if VersionKey(key: key, point: entry.point) >= start { return packed.record(entry, of: key) }
                }
                guard let (first, run) = runs.next() else { return nil }
                switch run {
                case .packed(let packed): position = packed.first.map { (first.key, packed, $0) }
                case .large(let record): if first >= start { return record }
                }
            }
        }
    }
}
