import ApusKV
import DequeModule
import NIOCore

/// The watches of one client: a gRPC stream, or an internal user such as the lock service.
// Safe: the mutable state is confined to the hub's event loop; other threads use only the constants.
final class WatchStream: @unchecked Sendable {
    enum Sink: Sendable {
        /// Encoded responses of etcd's Watch service, for a remote client.
        case wire(StreamOutbox<ByteBuffer>)
        case local(StreamOutbox<Event>)

        func room(_ share: Int) -> Int {
            switch self {
            case .wire(let outbox): outbox.room(share)
            case .local(let outbox): outbox.room(share)
            }
        }

        func end(_ error: (any Error)?) {
            switch self {
            case .wire(let outbox): outbox.end(error)
            case .local(let outbox): outbox.end(error)
            }
        }
    }

    /// One watch of a stream. As in etcd, a watch keeps its ID until the client cancels, even after a compaction error.
    final class Watch {
        let id: Int64
        let start: Revision
        let wantsProgress: Bool
        let wantsFragments: Bool
        /// The handle of this watch in the hub's `WatcherSet`, which supplies its events. Nil once the watch has ended.
        var watcher: WatcherID?
        /// The events collected for the next response while this watch catches up on past revisions.
        var gathered = GatheredEvents()
        /// Whether the watch needs a progress notification, because it has had no event in the current interval.
        var isProgressDue = true

        init(id: Int64, start: Revision, wantsProgress: Bool, wantsFragments: Bool, watcher: WatcherID?) {
            self.id = id
            self.start = start
            self.wantsProgress = wantsProgress
            self.wantsFragments = wantsFragments
            self.watcher = watcher
        }
    }

    /// The events of one response, which have been taken from the hub's `WatcherSet` but not sent yet.
    struct Unsent {
        let watch: Watch
        let revision: Revision
        let events: ArraySlice<Event>
    }

    let sink: Sink
    /// The encoded responses that the next `deliver` moves to `sink` in one batch.
    private var ready: [ByteBuffer] = []
    private var readyBytes = 0
    /// The number of bytes that `sink` can certainly still accept. It is cached to avoid a lock for every response.
    private var knownRoom = 0
    /// The size of this stream's large unread responses, which count against a memory budget that all streams share.
    var heldBytes = 0
    var watches: [Int64: Watch] = [:]
    var nextID: Int64 = 0
    var unsent: Deque<Unsent> = []
    /// The watchers that were skipped because the stream's buffer was full. They resume when it has room again.
    var parked: [WatcherID] = []
    var owedProgress = 0
    var progressAt = NIODeadline.distantFuture
    var isOpen = true

    init(sink: Sink) {
        self.sink = sink
    }

    func chooseID() -> Int64 {
        while watches[nextID] != nil { nextID += 1 }
        defer { nextID += 1 }
        return nextID
    }

    /// Returns whether the stream's buffer is below its limit of `share` bytes. If the buffer is full, the `WatchHub`
    /// is notified later, when there is room again.
    func hasRoom(_ share: Int) -> Bool {
        if knownRoom > 0 { return true }
        deliver()
        knownRoom = sink.room(share)
        return knownRoom > 0
    }

    /// Like `hasRoom`, but ignores the cached `knownRoom` and checks the stream's buffer again.
    func recheckRoom(_ share: Int) -> Bool {
        knownRoom = 0
        return hasRoom(share)
    }

    /// Queues a response for the next `deliver`. Returns true if it is the first in the queue.
    func send(_ response: ByteBuffer) -> Bool {
        ready.append(response)
        readyBytes += response.readableBytes
        knownRoom -= response.readableBytes
        return ready.count == 1
    }

    func deliver() {
        guard case .wire(let outbox) = sink, !ready.isEmpty else { return }
        if heldBytes > 0 { outbox.fill(ready) } else { outbox.add(ready, bytes: readyBytes) }
        ready = []
        readyBytes = 0
    }

    func send(_ event: Event, to outbox: StreamOutbox<Event>) {
        let size = event.wireSize
        knownRoom -= size
        outbox.add(event, bytes: size)
    }
}
