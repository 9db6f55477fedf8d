import ApusMessaging
import ApusPrimitives
import ApusRabbitMQ
import TestSupport

/// Three nodes of the newest RabbitMQ, of which at most one is down.
struct RabbitCluster {
    static func shared() async throws -> RabbitCluster { try await first.value }

    private static let first = Task {
        let seed = try await RabbitServer(.newest)
        return try await RabbitCluster(nodes: [
            seed, RabbitServer(.newest, joining: seed), RabbitServer(.newest, joining: seed),
        ])
    }

    /// A restart takes longer than most tests. With this, the conformance suite kills each node once.
    private static let testsPerLoss = 6

    private let nodes: [RabbitServer]
    private let losses = Locked(0)
    private let tests = Locked(0)

    /// It lists the next victim first, so clients connect to that node and it leads the queues that they declare.
    var url: String {
        let next = losses.withLock { $0 } % nodes.count
        return RabbitServer.url(of: Array(nodes[next...] + nodes[..<next]))
    }

    /// Returns whether the test should lose a node, in which case all are running.
    func beginTest() async throws -> Bool {
        guard tests.withLock({ exchange(&$0, with: $0 + 1) }) % Self.testsPerLoss == 0 else { return false }
        try await recover()
        return true
    }

    /// Starts the node that is down, and waits until it has caught up.
    private func recover() async throws {
        guard let lost = nodes.first(where: { !$0.isRunning }) else { return }
        try await lost.start()
        let broker = try RabbitMQBroker(url: lost.url, logger: .quiet)
        try await eventually(within: .seconds(300)) { (try? await broker.topics()) != nil }
        await broker.close()
    }

    /// Kills each node in turn.
    func loseNode() async throws {
        try await recover()
        let victim = nodes[losses.withLock { exchange(&$0, with: $0 + 1) } % nodes.count]
        // RabbitMQ saves the names of new Raft members only after 500 ms. A node that is killed sooner never restarts
        // its member of the stream coordinator, and the next loss then leaves the catalog's stream without a majority.
        try await victim.control("eval '[dets:sync(Table) || Table <- dets:all()].'")
        try await victim.kill()
    }
}
