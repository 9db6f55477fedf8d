import ApusPrimitives

/// The keep-alive logic of a client or server, without I/O. It pings a silent peer, and closes the connection if
/// nothing at all arrives in time after the ping.
struct Keepalive {
    enum Action: Equatable {
        case nothing
        case ping
        case close(String)
    }

    let timeout: Duration
    private var pingSent: MonotonicTime?

    init(timeout: Duration) {
        self.timeout = timeout
    }

    mutating func ponged() { pingSent = nil }

    /// Returns when `tick` is next due. A nil `interval` disables new pings, but a sent ping can still time out.
    func nextMoment(lastRead: MonotonicTime, interval: Duration?) -> MonotonicTime {
        if let pingSent { return pingSent + timeout }
        return interval.map { lastRead + $0 } ?? .distantFuture
    }

    mutating func tick(now: MonotonicTime, lastRead: MonotonicTime, interval: Duration?) -> Action {
        if let sent = pingSent {
            if lastRead > sent {
                pingSent = nil
            } else if now >= sent + timeout {
                return .close("no response to a ping within \(DurationText.rounded(timeout))")
            }
            return .nothing
        }
        guard let interval, now >= lastRead + interval else { return .nothing }
        pingSent = now
        return .ping
    }
}
