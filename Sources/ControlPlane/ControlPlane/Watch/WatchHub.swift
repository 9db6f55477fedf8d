import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import ApusPrimitives
import ApusRaft
import DequeModule
import NIOCore

/// Serves all watches of a member, on the node's event loop. After each batch of applied commands, it distributes the
/// changes to the watches round-robin, and encodes each event only once.
///
/// A stream whose buffer of unread responses is full is skipped until its client reads. Its watches then catch up from
/// the store's history, or are cancelled if the events they need were compacted. No event is skipped silently.
// Safe: the mutable state is confined to the event loop.
final class WatchHub: @unchecked Sendable {
    /// The highest buffer limit that a stream can get, in bytes. A single large response may exceed it.
    static let streamBytes = 1 << 20
    /// The lowest buffer limit that a stream can get, however many streams are open.
    private static let leastStreamBytes = 16 << 10
    /// The buffer space that is divided equally among the streams, within the two limits above.
    private static let allStreamsBytes = 128 << 20
    static let maximumWatches = 1 << 20
    /// The maximum number of unanswered progress requests on one stream. Further ones are dropped.
    private static let maximumOwedProgress = 1_024
    /// How long to serve watchers before yielding the event loop.
    private static let slice = TimeAmount.milliseconds(2)

    let eventLoop: any EventLoop
    private let identity: ClusterIdentity
    private let fragmentBytes: Int
    private let progressInterval: Duration
    /// The Raft node, from which `serveLater` reads the store. This property is set once, before the node runs.
    weak var node: ReplicatedNode<ControlMachine>?

    private var set = WatcherSet(at: Revision(1))
    /// The active watches, indexed by the slot number in their `WatcherID`.
    private var watches: [(watcher: WatcherID, stream: WatchStream, watch: WatchStream.Watch)?] = []
    private var streams: [ObjectIdentifier: WatchStream] = [:]
    private var awaitingProgress: [WatchStream] = []
    /// The streams with queued responses that the next `deliver` moves to their outboxes.
    private var unsentStreams: [WatchStream] = []
    private var encoder = WatchEncoder()
    private var responseBytes = WatchResponseBytes()
    private var isScheduled = false
    private var term: UInt64 = 0
    private var end: EtcdError?

    init(eventLoop: any EventLoop, identity: ClusterIdentity, settings: ControlPlaneSettings) {
        self.eventLoop = eventLoop
        self.identity = identity
        fragmentBytes = settings.maxRequestBytes + 512 << 10
        progressInterval = max(settings.watchProgressInterval, .milliseconds(100))
    }

    /// The buffer limit of each stream, in bytes: an equal share of `allStreamsBytes`, within fixed bounds.
    private var shareBytes: Int {
        max(Self.leastStreamBytes, min(Self.streamBytes, Self.allStreamsBytes / max(1, streams.count)))
    }

    var watchCount: Int { self.set.count }
    var streamCount: Int { streams.count }

    private func header(_ revision: Revision) -> WireHeader {
        WireHeader(
            clusterID: identity.clusterID, memberID: identity.memberID, revision: revision.rawValue, term: term)
    }

    // MARK: Node events

    func standingChanged(_ standing: Standing) { term = standing.term.rawValue }

    func applied(_ store: KVStore) {
        defer { deliver() }
        _ = set.advance(to: store)
        serve(store)
    }

    // MARK: Streams

    func open(_ stream: WatchStream) {
        if let end { return stream.sink.end(end) }
        streams[ObjectIdentifier(stream)] = stream
        stream.progressAt = nextProgress()
    }

    func close(_ stream: WatchStream) {
        stream.isOpen = false
        streams[ObjectIdentifier(stream)] = nil
        for watch in stream.watches.values {
            if let watcher = watch.watcher { forget(watcher) }
        }
        stream.watches = [:]
        stream.unsent = []
        stream.parked = []
        responseBytes.release(stream)
        awaitingProgress.removeAll { $0 === stream }
        stream.sink.end(nil)
    }

    func stop(_ error: EtcdError) {
        end = error
        deliver()
        for stream in streams.values { stream.sink.end(error) }
    }

    private func forget(_ watcher: WatcherID) {
        set.remove(watcher)
        watches[watcher.slot] = nil
    }

    private func remember(_ watcher: WatcherID, _ stream: WatchStream, _ watch: WatchStream.Watch) {
        while watches.count <= watcher.slot { watches.append(nil) }
        watches[watcher.slot] = (watcher, stream, watch)
    }

    // MARK: Requests

    /// Creates a watch on `stream`. If the caller's permission check failed, `rejection` is the error to report.
    func create(
        _ request: EtcdWatchCreateRequest, on stream: WatchStream, _ store: KVStore, rejection: EtcdError?
    ) {
        guard stream.isOpen else { return }
        defer { deliver() }
        _ = set.advance(to: store)
        let watch: WatchRequest = WatchRequest(request)
        if watch.start < .zero { return reject(stream, store, EtcdError.compacted.message) }
        if let rejection { return reject(stream, store, rejection.goText) }
        if watch.range.isEmpty { return reject(stream, store, "mvcc: watcher range is empty") }
        if request.watchID != 0, stream.watches[request.watchID] != nil {
            return reject(stream, store, "mvcc: duplicate watch ID provided on the WatchStream")
        }
        guard set.count < Self.maximumWatches else {
            return reject(stream, store, EtcdError.tooManyRequests.message)
        }
        let id = request.watchID == 0 ? stream.chooseID() : request.watchID
        let entry = WatchStream.Watch(
            id: id, start: watch.start, wantsProgress: request.progressNotify, wantsFragments: request.fragment,
            watcher: nil)
        stream.watches[id] = entry
        control(stream, .init(revision: store.revision, watch: id, created: true))
        do throws(KVError) {
            let watcher = try set.add(watch, to: store)
            entry.watcher = watcher
            remember(watcher, stream, entry)
            serve(store)
        } catch {
            compacted(stream, entry, store.compactedRevision)
        }
    }

    private func reject(_ stream: WatchStream, _ store: KVStore, _ reason: String) {
        if case .local(let outbox) = stream.sink { outbox.end(EtcdError(.unavailable, reason)) }
        control(
            stream, .init(revision: store.revision, watch: -1, created: true, canceled: true, reason: reason))
    }

    func cancel(_ id: Int64, on stream: WatchStream, _ store: KVStore) {
        guard let watch = stream.watches.removeValue(forKey: id) else { return }
        defer { deliver() }
        if let watcher = watch.watcher { forget(watcher) }
        stream.unsent.removeAll { $0.watch === watch }
        control(stream, .init(revision: store.revision, watch: id, canceled: true))
    }

    func requestProgress(_ stream: WatchStream, _ store: KVStore) {
        guard stream.isOpen else { return }
        defer { deliver() }
        _ = set.advance(to: store)
        if stream.owedProgress == 0 { awaitingProgress.append(stream) }
        stream.owedProgress = min(stream.owedProgress + 1, Self.maximumOwedProgress)
        serve(store)
        serveProgressRequests(store)
    }

    // MARK: Serving

    private func serve(_ store: KVStore) {
        let end = NIODeadline.now() + Self.slice
        var served = 0
        while let watcher = set.nextTurn() {
            guard let (known, stream, watch) = watches[watcher.slot], known == watcher else { continue }
            guard stream.unsent.isEmpty, stream.hasRoom(shareBytes) else {
                stream.parked.append(watcher)
                continue
            }
            let limitBytes = responseBytes.limit(share: shareBytes)
            switch set.take(watcher, from: store, limit: watch.gathered.room) {
            case .events(let batch):
                let isAll = set.progress(of: watcher) != nil
                // Fast path for a remote client (`.wire`): if this event is the watch's only unsent event, send it
                // without buffering it in `gathered`. `isAll` means that no more events follow `batch`.
                if isAll, watch.gathered.isEmpty, batch.events.count == 1, case .wire = stream.sink {
                    watch.isProgressDue = false
                    send(encoder.response(batch.events[0], of: watch.id, header(batch.revision)), on: stream)
                } else {
                    watch.gathered.add(batch)
                    if isAll || watch.gathered.isFull(limitBytes: limitBytes) { respond(watch, stream, limitBytes) }
                }
            case .idle: respond(watch, stream, limitBytes)
            case .compacted(let revision):
                watches[watcher.slot] = nil
                watch.watcher = nil
                compacted(stream, watch, revision)
            case .behind, .unknown: break
            }
            set.returnTurn(watcher)
            served += 1
            if served % 32 == 0 || stream.heldBytes > 0, NIODeadline.now() >= end {
                serveLater()
                break
            }
        }
        encoder.forget()
        if !awaitingProgress.isEmpty { serveProgressRequests(store) }
    }

    private func serveLater() {
        guard !isScheduled, let node else { return }
        isScheduled = true
        node.readLocally { [self] machine in
            // The read fails if the node is overloaded or stopped. In that case, retry later on the event loop.
            guard case .success(let machine) = machine else {
                eventLoop.scheduleTask(in: .milliseconds(10)) { [self] in
                    isScheduled = false
                    if end == nil { serveLater() }
                }
                return
            }
            isScheduled = false
            applied(machine.store)
        }
    }

    /// Sends the events in `watch.gathered` as responses of about `limitBytes` each, without splitting a revision.
    private func respond(_ watch: WatchStream.Watch, _ stream: WatchStream, _ limitBytes: Int) {
        guard let batch = watch.gathered.take() else { return }
        var first = batch.events.startIndex
        var size = 0
        for index in batch.events.indices {
            let event = batch.events[index]
            if size >= limitBytes, event.revision != batch.events[index - 1].revision {
                stream.unsent.append(
                    .init(watch: watch, revision: batch.events[index - 1].revision, events: batch.events[first..<index])
                )
                first = index
                size = 0
            }
            size += event.wireSize
        }
        stream.unsent.append(.init(watch: watch, revision: batch.revision, events: batch.events[first...]))
        flush(stream)
    }

    private func flush(_ stream: WatchStream) {
        while let next = stream.unsent.first, stream.hasRoom(shareBytes) {
            stream.unsent.removeFirst()
            next.watch.isProgressDue = false
            switch stream.sink {
            case .local(let outbox):
                for event in next.events { stream.send(event, to: outbox) }
            case .wire:
                let bytes = sendResponse(next, on: stream)
                guard WatchResponseBytes.isLarge(bytes, share: shareBytes) else { continue }
                responseBytes.hold(bytes, for: stream)
                // `hold` charges this large response to the memory budget for unread responses. If the stream's buffer
                // still has room, release the charge now. If the buffer is full, a callback releases the charge once
                // there is room again.
                if stream.recheckRoom(shareBytes) { responseBytes.release(stream) }
            }
        }
    }

    /// Sends a response and returns its size in bytes. If the response is split into fragments, they are sent
    /// consecutively, because clients reassemble a response from consecutive fragments.
    private func sendResponse(_ unsent: WatchStream.Unsent, on stream: WatchStream) -> Int {
        var rest = unsent.events
        var bytes = 0
        repeat {
            let response: ByteBuffer
            (response, rest) = encoder.events(
                rest, of: unsent.watch.id, header(unsent.revision),
                fragmentBytes: unsent.watch.wantsFragments ? fragmentBytes : nil)
            bytes += response.readableBytes
            send(response, on: stream)
        } while !rest.isEmpty
        return bytes
    }

    func hasRoom(_ stream: WatchStream) {
        guard stream.isOpen else { return }
        if stream.heldBytes > 0 {
            guard stream.recheckRoom(shareBytes) else { return }
            responseBytes.release(stream)
        }
        defer { deliver() }
        flush(stream)
        guard stream.unsent.isEmpty, !stream.parked.isEmpty || stream.owedProgress > 0, stream.hasRoom(shareBytes)
        else {
            return
        }
        for watcher in stream.parked { set.returnTurn(watcher) }
        stream.parked.removeAll(keepingCapacity: true)
        serveLater()
    }

    private func compacted(_ stream: WatchStream, _ watch: WatchStream.Watch, _ revision: Revision) {
        watch.gathered = GatheredEvents()
        switch stream.sink {
        case .local(let outbox): outbox.end(EtcdError.compacted)
        case .wire:
            control(stream, .init(revision: .zero, watch: watch.id, canceled: true, compactRevision: revision))
        }
    }

    private struct Control {
        var revision: Revision
        var watch: Int64
        var created = false
        var canceled = false
        var compactRevision = Revision.zero
        var reason = ""
    }

    private func control(_ stream: WatchStream, _ control: Control) {
        guard case .wire = stream.sink else { return }
        let response = WatchEncoder.control(
            header(control.revision), watch: control.watch, created: control.created, canceled: control.canceled,
            compactRevision: control.compactRevision, reason: control.reason)
        send(response, on: stream)
    }

    private func send(_ response: ByteBuffer, on stream: WatchStream) {
        if stream.send(response) { unsentStreams.append(stream) }
    }

    private func deliver() {
        for stream in unsentStreams { stream.deliver() }
        unsentStreams.removeAll(keepingCapacity: true)
    }

    // MARK: Progress

    private func nextProgress() -> NIODeadline {
        // Add up to 10 % of jitter, so that watches created together are not notified together.
        let interval = progressInterval.nanoseconds
        return .now() + .nanoseconds(interval + .random(in: 0...interval / 10))
    }

    /// Returns whether the watch has sent all events up to `revision`. A watch that has ended (`watcher` is nil) counts
    /// as synced. An active watch that starts after `revision` does not.
    private func isSynced(_ watch: WatchStream.Watch, on stream: WatchStream, at revision: Revision) -> Bool {
        guard let watcher = watch.watcher else { return true }
        return watch.start <= revision && stream.unsent.isEmpty && set.progress(of: watcher) == revision
    }

    private func serveProgressRequests(_ store: KVStore) {
        awaitingProgress.removeAll { stream in
            guard stream.watches.values.allSatisfy({ isSynced($0, on: stream, at: store.revision) }) else {
                return false
            }
            for _ in 0..<stream.owedProgress { control(stream, .init(revision: store.revision, watch: -1)) }
            stream.owedProgress = 0
            return true
        }
    }

    /// Sends progress notifications to the idle watches that requested them. Called every `progressTick`.
    func notifyProgress(_ store: KVStore) {
        defer { deliver() }
        _ = set.advance(to: store)
        serve(store)
        let now = NIODeadline.now()
        for stream in streams.values where stream.progressAt <= now {
            stream.progressAt = nextProgress()
            for watch in stream.watches.values.sorted(by: { $0.id < $1.id }) where watch.wantsProgress {
                if watch.isProgressDue, watch.watcher != nil, stream.hasRoom(shareBytes),
                    isSynced(watch, on: stream, at: store.revision)
                {
                    control(stream, .init(revision: store.revision, watch: watch.id))
                }
                watch.isProgressDue = true
            }
        }
    }

    var progressTick: Duration { min(progressInterval / 4, .seconds(5)) }
}
