import ApusMessaging
import ApusPrimitives

/// A marker on the server that a message has reached a handler for its last attempt.
///
/// RabbitMQ's delivery count cannot show that, because it also grows for messages that were only prefetched. The marker
/// is an empty queue, because declaring one works during an alarm.
struct LastAttemptMarker: Sendable {
    private static let keptMilliseconds = 86_400_000

    private let queue: String
    private let connection: AMQPConnection

    init(of content: AMQPContent, in group: ConsumerGroup, on connection: AMQPConnection) {
        let identity = "\(content.id) \(content.headers[AMQPContent.timeHeader]?.text ?? "")"
        let checksum = (Array(identity.utf8) + content.body).withUnsafeBufferPointer { CRC32C.checksum($0) }
        (queue, self.connection) = ("\(group.topic):\(group.name):trial-\(checksum)", connection)
    }

    /// Creates the marker. Returns false if it exists, so that the last attempt has already been made.
    func begin() async throws -> Bool {
        guard try await connection.ifFound({ try await $0.declare(queue: queue, .existing) }) == nil else {
            return false
        }
        // A classic queue could be neither found nor declared while its node is down.
        var arguments: AMQPTable = .quorumQueue(deadLettersTo: nil)
        arguments["x-expires"] = .integer(Self.keptMilliseconds)
        _ = try await connection.withChannel { try await $0.declare(queue: queue, .durable, arguments) }
        return true
    }
}
