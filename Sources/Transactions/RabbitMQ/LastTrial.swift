import ApusMessaging
import ApusPrimitives

/// Proof on the server that a message has reached a handler for its last attempt.
///
/// RabbitMQ's count of deliveries is none: it also grows for messages that were only prefetched. The proof is an empty
/// queue, because declaring one works during an alarm.
struct LastTrial: Sendable {
    private static let keptMilliseconds = 86_400_000

    private let queue: String
    private let connection: AMQPConnection

    init(of content: AMQPContent, in group: ConsumerGroup, on connection: AMQPConnection) {
        let identity = "\(content.id) \(content.headers[AMQPContent.timeHeader]?.text ?? "")"
        let checksum = (Array(identity.utf8) + content.body).withUnsafeBufferPointer { CRC32C.checksum($0) }
        (queue, self.connection) = ("\(group.topic):\(group.name):trial-\(checksum)", connection)
    }

    /// - Returns: false if it has begun before.
    func begin() async throws -> Bool {
        do {
            _ = try await connection.withChannel { try await $0.declare(queue: queue, .existing) }
            return false
        } catch let error as MessagingError where error.code == .notFound {
            _ = try await connection.withChannel {
                try await $0.declare(queue: queue, .durable, ["x-expires": .integer(Self.keptMilliseconds)])
            }
            return true
        }
    }
}
