import ApusKV

/// Collects the next response for a watch that is behind. As in etcd, a response has the events of up to 1,000
/// revisions. `WatchHub` reads the events from the store in several steps, and serves other watches in between.
struct GatheredEvents {
    private static let maximumRevisions = 1_000

    private var batch: WatchBatch?
    private var revisions = 0
    private var bytes = 0

    var isEmpty: Bool { batch == nil }

    /// The number of events that can be added without exceeding `maximumRevisions`, even if each has its own revision.
    var room: Int { Self.maximumRevisions - revisions }

    func isFull(limitBytes: Int) -> Bool { room <= 0 || bytes >= limitBytes }

    /// Appends a batch of events. It must consist of whole revisions, all later than those already gathered.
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
