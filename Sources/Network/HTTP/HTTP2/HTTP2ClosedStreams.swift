/// Remembers how the most recent streams ended, which decides how a late frame is handled (RFC 9113, section 5.1). It
/// keeps only `capacity` streams, and treats older ones as never opened.
struct HTTP2ClosedStreams: Sendable {
    enum Ending: UInt8, Sendable {
        /// The peer sent END_STREAM or RST_STREAM, so a further frame from it is an error.
        case byPeer
        /// We sent RST_STREAM, so frames that were already in flight are ignored.
        case byUs
    }

    static let capacity = 256

    private var ring: [(id: UInt32, ending: Ending)] = []
    private var next = 0

    mutating func add(_ id: UInt32, _ ending: Ending) {
        if ring.count < Self.capacity {
            ring.append((id, ending))
        } else {
            ring[next] = (id, ending)
            next = (next + 1) % Self.capacity
        }
    }

    func ending(of id: UInt32) -> Ending? {
        ring.last { $0.id == id }?.ending
    }
}
