import NIOCore

/// Detects whether a client that has not taken all of its response still takes some of it, from occasional samples.
struct UnsentWatch: Hashable {
    private var position: Int?
    private var since = NIODeadline.uptimeNanoseconds(0)

    /// - Parameter limit: how long nothing may move.
    mutating func isMoving(_ unsent: Int, at now: NIODeadline, within limit: TimeAmount) -> Bool {
        hasMoved(to: unsent, at: now, within: limit) && unsent > 0
    }

    /// - Parameter position: any number that changes when the client takes bytes.
    mutating func hasMoved(to position: Int, at now: NIODeadline, within limit: TimeAmount) -> Bool {
        if position != self.position {
            self.position = position
            since = now
        }
        return now - since < limit
    }
}
