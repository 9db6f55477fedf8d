import Foundation

/// The bounds that all brokers share. An error names the one that was exceeded.
public enum MessageLimits {
    public static let maxBodyBytes = 1 << 20
    /// The limit for all headers of a message together.
    public static let maxHeaderBytes = 32 << 10
    /// The limit for a key, an ID and a header's name, in UTF-8.
    package static let maxKeyBytes = 255
    /// The limit for all messages of one `publish`. Each counts 64 bytes extra.
    package static let maxBatchBytes = 3 << 20
    /// The limit for the name of a topic or a group, in UTF-8.
    package static let maxNameBytes = 64
    package static let maxPartitions = 64
    /// How many unsettled messages one consumer may ask to hold.
    package static let maxCredit = 10_000
    public static let maxDelay = Duration.seconds(366 * 86_400)
    /// The limit for the delay before a redelivery, and for a group's `ackTimeout`.
    package static let maxRetryDelay = Duration.seconds(86_400)
    static let maxReasonBytes = 300

    /// Validates the messages, and returns their total size.
    @discardableResult
    package static func check(_ messages: [Message]) throws(MessagingError) -> Int {
        var bytes = 0
        for message in messages {
            try check(message)
            bytes += message.byteCount
        }
        try check("the batch", bytes, "maxBatchBytes", maxBatchBytes)
        return bytes
    }

    static func check(_ message: Message) throws(MessagingError) {
        try check("the body", message.body.count, "maxBodyBytes", maxBodyBytes)
        try check("the key", message.key?.utf8.count ?? 0, "maxKeyBytes", maxKeyBytes)
        try check("the ID", message.id.utf8.count, "maxKeyBytes", maxKeyBytes)
        try check("the header section", message.headerBytes, "maxHeaderBytes", maxHeaderBytes)
        for name in message.headers.keys {
            try check("a header's name", name.utf8.count, "maxKeyBytes", maxKeyBytes)
            if isReserved(header: name) { throw MessagingError(.invalid, "the header '\(name)' is reserved") }
        }
        if let time = message.notBefore, !(time.timeIntervalSinceNow <= maxDelay / .seconds(1)) {
            throw MessagingError(.invalid, "notBefore is more than maxDelay (366 days) ahead")
        }
    }

    /// Returns whether a header belongs to Apus, or is one that RabbitMQ writes or routes by.
    package static func isReserved(header: String) -> Bool {
        switch header.utf8.first {
        case UInt8(ascii: "a"): header.hasPrefix("apus-")
        case UInt8(ascii: "x"):
            ["x-death", "x-first-death-", "x-last-death-", "x-delivery-count", "x-acquired-count"]
                .contains(where: header.hasPrefix)
        default: header == "CC" || header == "BCC"
        }
    }

    package static func check(credit: Int) throws(MessagingError) {
        guard (1...maxCredit).contains(credit) else {
            throw MessagingError(.invalid, "\(credit) messages at a time: use 1 to maxCredit (\(maxCredit))")
        }
    }

    static func check(name: String, of kind: String) throws(MessagingError) {
        try check("the \(kind)'s name", name.utf8.count, "maxNameBytes", maxNameBytes)
        guard !name.isEmpty, name.allSatisfy({ $0.isLetter || $0.isNumber || "._-/".contains($0) }) else {
            throw MessagingError(
                .invalid, "invalid \(kind) name \(name.debugDescription): use letters, digits and . _ - /")
        }
    }

    static func shortened(_ reason: String) -> String {
        String(decoding: reason.utf8.prefix(maxReasonBytes), as: UTF8.self)
    }

    private static func check(_ part: String, _ bytes: Int, _ name: String, _ limit: Int) throws(MessagingError) {
        guard bytes > limit else { return }
        throw MessagingError(.tooLarge, "\(part) has \(bytes) bytes; MessageLimits.\(name) is \(limit)")
    }
}
