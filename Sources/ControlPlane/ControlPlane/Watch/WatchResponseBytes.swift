/// How large watch responses may be. Etcd sends up to 1,000 revisions of the past at once, whatever their size, and clients see that
/// as one; here that goes for as long as clients take the large ones.
struct WatchResponseBytes {
    /// When there is no room for large ones; a revision with more is sent whole.
    private static let usual = 256 << 10
    /// About, of large ones that wait for all clients together.
    private static let maximumHeld = 128 << 20

    private(set) var held = 0

    /// - Parameter share: what may wait for one stream.
    static func isLarge(_ bytes: Int, share: Int) -> Bool { bytes > min(usual, share) }

    /// For the next response of a stream.
    func limit(share: Int) -> Int {
        max(min(Self.usual, share), Self.maximumHeld - held)
    }

    mutating func hold(_ bytes: Int, for stream: WatchStream) {
        stream.heldBytes += bytes
        held += bytes
    }

    /// The stream has no large ones any more.
    mutating func release(_ stream: WatchStream) {
        held -= stream.heldBytes
        stream.heldBytes = 0
    }
}
