/// A part of the body with which a fake responds over time; see `OutboundResponse.init(status:headers:chunks:)`.
public enum OutboundChunk: Sendable {
    /// Bytes that arrive together.
    case bytes([UInt8])
    /// A time on the test's clock in which nothing arrives. It begins when the caller has read the chunks before it.
    case pause(Duration)
    /// The connection breaks, so the body is incomplete.
    case disconnect

    /// Returns a chunk with the UTF-8 of `text`. It adds no line break.
    public static func text(_ text: String) -> Self { .bytes(Array(text.utf8)) }

    /// Returns a chunk with one server-sent event, whose data may have several lines.
    public static func event(_ data: String, type: String? = nil) -> Self {
        let lines: [Substring] = data.split(omittingEmptySubsequences: false) { ["\n", "\r", "\r\n"].contains($0) }
        return .text((type.map { "event: \($0)\n" } ?? "") + lines.map { "data: \($0)\n" }.joined() + "\n")
    }
}
