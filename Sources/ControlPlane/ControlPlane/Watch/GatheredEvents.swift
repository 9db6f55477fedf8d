import ApusKV

/// What one watch gets in its next response, until that is whole. Etcd reads up to 1,000 revisions of the past for one; here it takes
/// several turns, between which others have theirs.
struct GatheredEvents {
    private static let maximumRevisions = 1_000

    private var batch: WatchBatch?
    private var revisions = 0
    private var bytes = 0

    var isEmpty: Bool { batch == nil }

    /// Revisions that may still be added, and so events that may be asked for: each revision has one at least.
    var room: Int { Self.maximumRevisions - revisions }

    func isFull(limitBytes: Int) -> Bool { room <= 0 || bytes >= limitBytes }

    /// - Parameter more: follows what is here; whole revisions.
    mutating func add(_ more: WatchBatch) {
        var last: Revision?
        for event in more.events {
            if event.revision != last { revisions += 1 }
            last = event.revision
            bytes += event.wireSize
        }
        batch?.events += more.events
        batch?.revision = more.revision
        if batch == nil { batch = more }
    }

    mutating func take() -> WatchBatch? {
        defer { self = GatheredEvents() }
        return batch
    }
}
