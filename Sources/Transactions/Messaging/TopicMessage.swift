public import Foundation
import Synchronization

/// A message for a topic. `MessageLimits` bounds its parts.
public struct Message: Hashable, Sendable {
    /// The ID by which an `Inbox` detects duplicates. Empty if another producer set none.
    public var id: String
    /// A group gets messages with the same key one at a time, in order. Without a key there is no order.
    public var key: String?
    public var body: [UInt8]
    /// Names that begin with `apus-` are reserved, as are RabbitMQ's own, such as `x-death` and `CC`.
    public var headers: [String: String]
    /// The message is appended to its topic at this time, at most a year ahead. Nil in a delivered message.
    public var notBefore: Date?

    /// - Parameter id: nil generates a unique ID.
    public init(
        id: String? = nil, key: String? = nil, body: [UInt8], headers: [String: String] = [:], notBefore: Date? = nil
    ) {
        self.id = id ?? Self.uniqueID()
        (self.key, self.body, self.headers, self.notBefore) = (key, body, headers, notBefore)
    }

    /// A message whose body is UTF-8.
    public init(_ text: String, id: String? = nil, key: String? = nil) {
        self.init(id: id, key: key, body: Array(text.utf8))
    }

    /// The body read as UTF-8.
    public var text: String { String(decoding: body, as: UTF8.self) }

    /// Returns the same message, due after `delay` from now.
    public func delayed(by delay: Duration) -> Message {
        var message = self
        message.notBefore = Date(timeIntervalSinceNow: delay / .seconds(1))
        return message
    }

    /// The header that contains the reason why a message became a dead letter.
    package static let reasonHeader = "dead-letter-reason"

    /// An upper bound of its size in a log.
    package var byteCount: Int { 64 + id.utf8.count + (key?.utf8.count ?? 0) + body.count + headerBytes }

    var headerBytes: Int {
        headers.isEmpty ? 0 : headers.reduce(0) { $0 + 8 + $1.key.utf8.count + $1.value.utf8.count }
    }

    package func dead(because reason: String) -> Message {
        var letter = self
        letter.headers[Self.reasonHeader] = MessageLimits.shortened(reason)
        return letter
    }

    static func uniqueID() -> String { idPrefix + String(count.add(1, ordering: .relaxed).newValue, radix: 36) }

    private static let count = Atomic(0)
    private static let idPrefix = String(UInt128.random(in: 0..<1 << 92), radix: 36) + "-"
}
