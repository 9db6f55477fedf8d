import NIOCore

/// A field block whose CONTINUATION frames are still to come (RFC 9113, section 6.10).
struct HTTP2HeaderFragments: Sendable {
    var streamID: UInt32
    var endStream: Bool
    var block: ByteBuffer
    var frames = 0
}

/// A DATA frame of which part has been delivered.
struct HTTP2DataProgress: Sendable {
    /// Nil if the rest of the frame is discarded.
    var stream: HTTP2Stream?
    var left: Int
    var padding: Int
    var endStream: Bool
}

enum HTTP2Shutdown: Hashable, Sendable {
    case none
    /// GOAWAY with the maximum stream ID and a ping were sent at `since` (in nanoseconds). → `announced` when the ping
    /// is acknowledged or times out.
    case announcing(since: Int64)
    /// The final GOAWAY was sent. The connection is drained when its last stream closes.
    case announced
}
