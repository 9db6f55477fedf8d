/// Limits the size of watch responses. etcd puts up to 1,000 past revisions in one response, however large that gets.
/// This server batches in the same way until the large responses that clients have not read use up a memory budget.
struct WatchResponseBytes {
    /// The size limit of a response once `maximumHeld` is used up. A single larger revision is still sent whole.
    private static let usual = 256 << 10
    /// The approximate budget for the unread large responses of all clients.
    private static let maximumHeld = 128 << 20

    private(set) var held = 0

    /// Whether a response of this size counts against `maximumHeld`. `share` is the buffer limit of one stream.
    static func isLarge(_ bytes: Int, share: Int) -> Bool { bytes > min(usual, share) }

    /// Returns the size limit for a stream's next response.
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
