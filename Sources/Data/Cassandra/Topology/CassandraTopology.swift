import ApusPrimitives
import ApusResilience
import Logging

/// Tracks the token ring on a control connection, and chooses the order in which nodes are tried.
final class CassandraTopology: Sendable {
    private struct State {
        var ring: TokenRing?
        var nodes: [CassandraNode] = []
        var control: CassandraConnection?
        /// The queued refresh. A caller that knows of a change needs one that has not started yet.
        var next: Signal<Void>?
        var current: Signal<Void>?
        var isReading = false
        var read = MonotonicTime.zero
        var rotation = Int.random(in: 0..<1_000)
        var isClosed = false
    }

    /// The minimum interval between refreshes, however many events arrive.
    private static let minRefreshInterval = Duration.milliseconds(100)
    /// The ring is also refreshed at this age, because events may be lost.
    private static let maxAge = Duration.seconds(60)

    let dialer: CassandraDialer
    let logger: Logger
    /// The prepared statements by text. A schema change clears them, because it may change their markers' types.
    let prepared = Locked<[String: PreparedStatement]>([:])
    let clock = Locked(WriteClock())
    private let state = Locked(State())

    init(dialer: CassandraDialer, logger: Logger) { (self.dialer, self.logger) = (dialer, logger) }

    deinit { close() }

    var nodes: [CassandraNode] { state.withLock { $0.nodes } }

    /// Returns the nodes to try: the replicas first, then the other local nodes, then those without a connection.
    ///
    /// - Parameter spreads: false keeps the replicas in the order of the ring, so that proposals meet on one coordinator.
    func plan(for statement: BoundStatement?, spreads: Bool) async throws -> [CassandraNode] {
        if state.withLock({ $0.ring == nil }) { try await (state.withLock { $0.current } ?? refresh()).value }
        let (ring, nodes, rotation) = state.withLock { state in
            if spreads { state.rotation += 1 }
            return (state.ring, state.nodes, state.rotation)
        }
        guard let ring else { throw CassandraError.closed }
        var replicas: [CassandraNode] = []
        if let token = statement?.token, let keyspace = statement?.prepared?.keyspace {
            replicas = ring.replicas(of: token, in: keyspace).compactMap { endpoint in
                nodes.first { $0.endpoint == endpoint }
            }
        }
        let others = nodes.filter { node in !replicas.contains { $0 === node } }
        var (up, down) = ([CassandraNode](), [CassandraNode]())
        for node in replicas.rotated(by: spreads ? rotation : 0) + others.rotated(by: rotation) {
            if node.probe() { up.append(node) } else { down.append(node) }
        }
        if state.withLock({ !$0.isReading && $0.control?.isOpen != true }) { refresh() }
        return up + down
    }

    /// Refreshes the ring if that is due. Call this periodically.
    func maintain() {
        let now = TimeSource.continuous.now()
        if state.withLock({ $0.control?.isOpen != true || now - $0.read > Self.maxAge }) { refresh() }
    }

    @discardableResult
    func refresh() -> Signal<Void> {
        let (next, starts) = state.withLock { state in
            let next = state.next ?? Signal()
            state.next = next
            return (next, !exchange(&state.isReading, with: true))
        }
        // The task has its own timeouts and outlives its caller, so that short deadlines cannot keep it from ending.
        if starts { Task { await self.readWhileAsked() } }
        return next
    }

    func close() {
        let (nodes, control) = state.withLock { state in
            (state.isClosed, state.ring) = (true, nil)
            return (exchange(&state.nodes, with: []), state.control.take())
        }
        for node in nodes { node.close(because: .closed) }
        control?.fail(.closed)
    }

    private func readWhileAsked() async {
        while true {
            let asked = state.withLock { state in
                state.isReading = state.next != nil
                state.current = state.next.take()
                return state.current
            }
            guard let asked else { return }
            var outcome = Result<Void, any Error>.success(())
            do { try await read() } catch { outcome = .failure(error) }
            state.withLock { $0.current = nil }
            asked.settle(outcome)
            try? await TimeSource.continuous.sleep(for: Self.minRefreshInterval)
        }
    }

    private func read() async throws {
        let (control, known) = state.withLock { ($0.control, $0.nodes) }
        if let control, control.isOpen, (try? await read(from: control)) != nil { return }
        control?.close()
        // Schema changes may have been missed while the control connection was down.
        defer { if control != nil { prepared.withLock { $0.removeAll() } } }
        var failure: (any Error)?
        let up = known.filter { $0.probe() }.map(\.endpoint).shuffled()
        for endpoint in up + dialer.address.seeds.filter({ !up.contains($0) }) {
            guard !state.withLock({ $0.isClosed }) else { throw CassandraError.closed }
            do {
                return try await read(from: dialer.connect(to: endpoint) { [weak self] in self?.note(isOfSchema: $0) })
            } catch {
                if failure == nil || (error as? CassandraError)?.retry == .never { failure = error }
            }
        }
        throw failure ?? CassandraError.closed
    }

    private func note(isOfSchema: Bool) {
        if isOfSchema { prepared.withLock { $0.removeAll() } }
        refresh()
    }

    private func read(from control: CassandraConnection) async throws {
        do {
            let dataCenter = dialer.address.dataCenter ?? state.withLock { $0.ring?.dataCenter }
            let ring = try await dialer.limited { try await TokenRing(asking: control, dataCenter: dataCenter) }
            dialer.expeditesProbes.withLock { $0 = !ring.hasOldNodes }
            let wanted = dialer.address.discovers ? ring.local : dialer.address.seeds
            await setClock(by: control, among: wanted)
            try adopt(ring, using: wanted, from: control)
        } catch {
            control.close()
            throw error
        }
    }

    private func adopt(_ ring: TokenRing, using wanted: [HostPort], from control: CassandraConnection)
        throws(CassandraError)
    {
        let (before, after) = try state.withLock { state throws(CassandraError) in
            guard !state.isClosed else { throw .closed }
            let before = state.nodes
            state.nodes = wanted.map { endpoint in
                before.first { $0.endpoint == endpoint } ?? CassandraNode(endpoint, dialer: dialer)
            }
            (state.ring, state.control, state.read) = (ring, control, TimeSource.continuous.now())
            return (before, state.nodes)
        }
        for node in after { _ = node.probe() }
        for node in before where !wanted.contains(node.endpoint) {
            node.close(because: .unreachable("\(node.endpoint) has left the ring"))
        }
        if !before.isEmpty, Set(before.map(\.endpoint)) != Set(wanted) {
            logger.notice("the nodes of Cassandra have changed", metadata: ["now": "\(wanted)"])
        }
    }
}

extension [CassandraNode] {
    fileprivate func rotated(by offset: Int) -> Self {
        isEmpty ? [] : Array(self[(offset % count)...] + self[..<(offset % count)])
    }
}
