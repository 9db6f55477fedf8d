import NIOCore

/// Detects from occasional samples whether a slow client is still reading its response.
struct UnsentWatch: Hashable {
    private var position: Int?
    private var since = NIODeadline.uptimeNanoseconds(0)

    /// Returns whether bytes are still unsent, and their number has changed within the last `limit`.
    mutating func isMoving(_ unsent: Int, at now: NIODeadline, within limit: TimeAmount) -> Bool {
        hasMoved(to: unsent, at: now, within: limit) && unsent > 0
    }

    /// Returns whether `position`, any number that changes when the client reads, has changed within the last `limit`.
    mutating func hasMoved(to position: Int, at now: NIODeadline, within limit: TimeAmount) -> Bool {
        if position != self.position {
            self.position = position
            since = now
        }
        return now - since < limit
    }
}
