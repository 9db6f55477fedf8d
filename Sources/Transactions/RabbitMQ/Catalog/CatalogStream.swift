import ApusMessaging

/// The stream that stores the catalog. Reading it takes no lock, but works only on a node that has a replica.
struct CatalogStream: Sendable {
    static let name: String = "apus:catalog"
    private static let offsetHeader: String = "x-stream-offset"
    private static let prefetch: Int = 1000
    private static let silenceBeforeMarker: Duration = .seconds(1)

    let broker: RabbitMQBroker
    let connection: AMQPConnection

    /// Returns nil if this node has no running replica, and an empty catalog if the stream does not exist.
    ///
    /// It publishes only if the stream is empty, so that consumers can start while an alarm blocks publishers.
    func read() async throws -> RabbitCatalog? {
        do {
            let last: Int = try await lastOffset()
            var catalog: RabbitCatalog = RabbitCatalog()
            try await connection.read(Self.name, prefetch: Self.prefetch, [Self.offsetHeader: "first"]) {
                catalog.add(Message(id: $0.id, body: $0.body))
                return $0.headers[Self.offsetHeader]?.integer ?? last < last
            }
            return catalog
        } catch let error as MessagingError where error.code == .notFound {
            return RabbitCatalog()
        } catch let error as MessagingError where error.code == .conflict {
            return nil
        }
    }

    /// Creates the stream if necessary. This works on any node.
    func append(_ entries: [Message]) async throws {
        guard !entries.isEmpty else { return }
        try await connection.withChannel { channel in
            try await channel.declare(queue: Self.name, .durable, ["x-queue-type": "stream"])
            try await broker.send(entries, toQueue: Self.name)
            // Readers stop at the first entry of the last chunk, so a later chunk must follow.
            try await broker.send([RabbitCatalog.marker()], toQueue: Self.name)
        }
    }

    /// Returns the offset of the first entry in the last chunk.
    private func lastOffset() async throws -> Int {
        try await withThrowingDiscardingTaskGroup { tasks in
            // In AMQP, an empty stream (such as one from imported definitions) looks the same as a slow one.
            tasks.addTask {
                guard (try? await Task.sleep(for: Self.silenceBeforeMarker)) != nil else { return }
                try? await broker.send([RabbitCatalog.marker()], toQueue: Self.name)
            }
            defer { tasks.cancelAll() }
            var last: Int = 0
            try await connection.read(Self.name, prefetch: Self.prefetch, [Self.offsetHeader: "last"]) {
                last = $0.headers[Self.offsetHeader]?.integer ?? 0
                return false
            }
            return last
        }
    }
}
