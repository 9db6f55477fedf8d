/// Limits the memory that unread watch responses use.
///
/// Like etcd, this server puts up to 1,000 past revisions in one response, which can make the response very large. Once
/// the unread large responses reach a total budget, new responses are made smaller.
struct WatchResponseBytes {
    /// Once the memory budget is exhausted, responses are cut to this size. A single revision is never split.
    private static let usual = 256 << 10
    /// The approximate memory budget, in bytes, for the large responses that clients have not read yet.
    private static let maximumHeld = 128 << 20

    private(set) var held = 0

    /// Whether a response is large enough to count against `maximumHeld`. `share` is the buffer limit of one stream.
    static func isLarge(_ bytes: Int, share: Int) -> Bool { bytes > min(usual, share) }

    /// Returns the size limit for a stream's next response. `share` is the buffer limit of one stream.
    func limit(share: Int) -> Int {
        max(min(Self.usual, share), Self.maximumHeld - held)
    }

    mutating func hold(_ bytes: Int, for stream: WatchStream) {
        stream.heldBytes += bytes
        held += bytes
    }

    mutating func release(_ stream: WatchStream) {
        held -= stream.heldBytes
        stream.heldBytes = 0
    }
}
