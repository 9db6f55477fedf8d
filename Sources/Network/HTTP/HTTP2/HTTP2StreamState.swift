/// The state of one stream (RFC 9113, section 5.1). A stream is idle before it has a slot, and closed once it has the
/// flag `closed` or its slot is released.
struct HTTP2StreamState: Sendable {
    struct Flags: OptionSet, Sendable {
        let rawValue: UInt16

        /// The request or the final response has begun in this direction.
        static let headReceived = Flags(rawValue: 1 << 0)
        static let headSent = Flags(rawValue: 1 << 1)
        /// The peer has ended its direction: half-closed (remote).
        static let endReceived = Flags(rawValue: 1 << 2)
        /// The application has finished sending; queued data is still sent.
        static let endQueued = Flags(rawValue: 1 << 3)
        /// END_STREAM is in the output: half-closed (local).
        static let endSent = Flags(rawValue: 1 << 4)
        /// The `closed` event waits to be taken.
        static let closed = Flags(rawValue: 1 << 5)
        /// A send returned `full`, so a `writable` event is due.
        static let full = Flags(rawValue: 1 << 6)
        /// The response must not have a body, because its status is 204 or 304.
        static let bodiless = Flags(rawValue: 1 << 7)
    }

    var id: UInt32
    var flags: Flags = []
    /// Whether the slot is in the round-robin list. This outlives the stream if the slot is reused.
    var isListed = false
    /// The next slot in that list, or -1.
    var next: Int32 = -1
    /// Negative if the peer has lowered its initial window below what was already sent.
    var sendWindow: Int
    var receiveWindow: Int
    /// Bytes of DATA that were delivered to the application and not yet consumed.
    var unread = 0
    /// Bytes to give back to the peer with the next WINDOW_UPDATE.
    var credit = 0
    /// The body bytes that are still expected according to `content-length`; -1 without that field.
    var contentLeft = -1
    var queue = HTTP2SendQueue()
    /// Fields to be sent after the queue.
    var trailers: HTTP2FieldSource?

    init(id: UInt32, sendWindow: Int, receiveWindow: Int) {
        self.id = id
        self.sendWindow = sendWindow
        self.receiveWindow = receiveWindow
    }

    /// Whether there is a frame that the stream's own window allows.
    var canSend: Bool {
        queue.isEmpty ? flags.contains(.endQueued) && !flags.contains(.endSent) : sendWindow > 0
    }
}

/// The fields to encode: a template, a list, or a template followed by a list.
struct HTTP2FieldSource: Sendable {
    var template: HTTP2Template?
    var list: HTTP2Headers?
}
