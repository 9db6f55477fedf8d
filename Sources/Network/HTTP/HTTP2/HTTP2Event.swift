public import NIOCore

/// An event on a connection. Events are delivered in order.
///
/// Each stream yields `headers` (after any `informational`, at a client), then `data`, then `trailers` if the peer sent
/// any. Every stream ends with exactly one `closed`, however it ended.
public enum HTTP2Event: Sendable {
    /// The headers of a request (at a server, where they open the stream) or of the final response (at a client). The
    /// pseudo fields are present and valid (RFC 9113, section 8.3). `endStream` means that there is no body.
    case headers(HTTP2Stream, HTTP2Headers, endStream: Bool)
    /// At a client: a 1xx response; the final one follows.
    case informational(HTTP2Stream, HTTP2Headers)
    /// Bytes of the body as they arrived. They may be part of a DATA frame, or empty if `endStream` is set. Call
    /// `consumed` once they have been processed, or the peer stalls after one window.
    case data(HTTP2Stream, ByteBuffer, endStream: Bool)
    /// The peer's last fields; it sends nothing more on the stream.
    case trailers(HTTP2Stream, HTTP2Headers)
    /// A stream whose queue was full accepts data again.
    case writable(HTTP2Stream)
    /// The stream is over; its slot may belong to another stream from the next event on.
    case closed(HTTP2Stream, HTTP2CloseReason)
    /// The peer's settings have changed; see `HTTP2Connection.peer`.
    case settingsChanged
    /// The peer sent a PING, which has been acknowledged.
    case pinged
    /// The peer acknowledged our PING with this payload.
    case ponged(UInt64)
    /// The peer sent GOAWAY. It did not process streams above `lastStreamID`, as their `closed` events report, and the
    /// others continue. `debugData` is truncated to `HTTP2Limits.debugDataBytes`.
    case goingAway(lastStreamID: UInt32, HTTP2ErrorCode, debugData: ByteBuffer)
    /// The last stream has closed during a shutdown. Write the remaining output, then close the transport.
    case drained
    /// The connection has ended, after an error of the peer (GOAWAY is in the output) or the end of the transport. All
    /// streams have closed, and no event follows. Write the remaining output, then close the transport.
    case failed(HTTP2Failure)
}

/// How a stream ended.
public enum HTTP2CloseReason: Hashable, Sendable {
    /// Both sides ended the stream normally.
    case completed
    /// The peer sent RST_STREAM.
    case resetByPeer(HTTP2ErrorCode)
    /// We sent RST_STREAM: by `reset`, or because the peer broke a rule of RFC 9113 on this stream.
    case resetByUs(HTTP2Failure)
    /// At a client: GOAWAY or REFUSED_STREAM shows that the request was not processed, so it is safe to retry.
    case refused
    /// The connection ended first.
    case connectionLost
}
