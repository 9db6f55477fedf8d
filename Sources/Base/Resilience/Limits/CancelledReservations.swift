import ApusPrimitives

/// Unused rate-limit permits, left behind by cancelled calls. A call that must wait reserves permits for a future time.
/// If that call is cancelled, a later call may take over its permits to wait less. The total rate stays the same.
struct CancelledReservations: Sendable {
    private struct Reservation: Sendable {
        let due: MonotonicTime
        var permits: Int
    }

    /// The maximum number of cancelled reservations that are kept. The permits of any further ones are not reused.
    static let maximum = 64

    /// The reservations, earliest first.
    private var reservations: [Reservation] = []

    var isEmpty: Bool { reservations.isEmpty }

    mutating func add(_ permits: Int, due: MonotonicTime, at now: MonotonicTime) {
        guard permits > 0, due > now else { return }
        dropPast(now)
        guard reservations.count < Self.maximum else { return }
        let index = reservations.firstIndex { $0.due > due } ?? reservations.count
        reservations.insert(Reservation(due: due, permits: permits), at: index)
    }

    /// Reuses the earliest cancelled reservation that has enough `permits`, and returns the wait in nanoseconds.
    /// Returns nil if there is no such reservation, or if the wait would be `limit` nanoseconds or more.
    mutating func take(_ permits: Int, at now: MonotonicTime, before limit: Int64) -> Int64? {
        dropPast(now)
        guard let index = reservations.firstIndex(where: { $0.permits >= permits }) else { return nil }
        let wait = (reservations[index].due - now).nanoseconds
        guard wait < limit else { return nil }
        reservations[index].permits -= permits
        if reservations[index].permits == 0 { reservations.remove(at: index) }
        return wait
    }

    private mutating func dropPast(_ now: MonotonicTime) {
        let past = reservations.firstIndex { $0.due > now } ?? reservations.count
        reservations.removeSubrange(..<past)
    }
}
