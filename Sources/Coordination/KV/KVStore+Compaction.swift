extension KVStore {
    /// Discards all history before `revision`, which itself stays readable.
    ///
    /// Takes O(log n) for each discarded change.
    /// - Throws: `compacted` if that has been done already, `futureRevision`.
    package mutating func compact(at revision: Revision) throws(KVError) {
        let main = revision.rawValue
        guard main > compacted else { throw .compacted(compactedRevision) }
        guard main <= current else { throw .futureRevision }
        compacted = main
        var cursor = log.cursor()
        while let (point, key) = cursor.next(), point.main <= main {
            guard let record = change(of: key, atOrBelow: point) else { continue }
            dropPredecessor(of: record)
            // A deletion at exactly this revision stays until the next compaction, for watchers that start there.
            if record.isDeletion, record.point.main < main { forgetLast(atOrBelow: record.versionKey) }
        }
        log.removeAll(below: .start(of: main))
        recent.removeAll(below: .start(of: main))
    }

    /// Returns the next revision at which to compact on the way to `target`. A compaction takes time in proportion to
    /// the changes that it discards, so small steps keep other requests from waiting long.
    ///
    /// - Parameter changes: the maximum number of changes to discard, unless a single revision has more.
    /// - Returns: `target` if it is within one step, or if a compaction there would be rejected.
    package func compactionStep(towards target: Revision, changes: Int) -> Revision {
        guard target.rawValue > compacted, target.rawValue <= current else { return target }
        var cursor = log.cursor(at: changes)
        guard let next = cursor.next()?.key.main else { return target }
        return Revision(min(target.rawValue, max(next - 1, compacted + 1)))
    }

    /// Removes the version that `record` replaced before the compacted revision. Earlier ones are already gone. A newly
    /// created key replaced nothing, and the deletion before it is removed separately.
    private mutating func dropPredecessor(of record: Record) {
        guard record.kv.version != 1 else { return }
        let point = record.point.main < compacted ? record.point : .start(of: compacted)
        forgetLast(atOrBelow: VersionKey(key: record.kv.key, point: point.predecessor))
    }

    private mutating func forgetLast(atOrBelow limit: VersionKey) {
        if let record = past.removeLast(atOrBelow: limit) { recordBytes -= record.bytes }
    }
}

extension Point {
    var predecessor: Point { sub > 0 ? Point(main: main, sub: sub - 1) : .end(of: main - 1) }
}
