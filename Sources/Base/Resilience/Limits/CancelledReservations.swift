import ApusPrimitives

/// Reservations that were cancelled before they were due. A call that would otherwise wait longer takes one over, so
/// that the permits are not wasted and the total rate stays the same.
struct VacantPlaces: Sendable {
    private struct Place: Sendable {
        let due: MonotonicTime
        var permits: Int
    }

    /// The maximum number of reservations kept. The permits of further ones count as used.
    static let maximum = 64

    /// The reservations, earliest first.
    private var places: [Place] = []

    var isEmpty: Bool { places.isEmpty }

    mutating func add(_ permits: Int, due: MonotonicTime, at now: MonotonicTime) {
        guard permits > 0, due > now else { return }
        dropPast(now)
        guard places.count < Self.maximum else { return }
        let index = places.firstIndex { $0.due > due } ?? places.count
        places.insert(Place(due: due, permits: permits), at: index)
    }

    /// Takes over the earliest reservation with enough permits, if its wait in nanoseconds is below `limit`.
    mutating func take(_ permits: Int, at now: MonotonicTime, before limit: Int64) -> Int64? {
        dropPast(now)
        guard let index = places.firstIndex(where: { $0.permits >= permits }) else { return nil }
        let wait = (places[index].due - now).nanoseconds
        guard wait < limit else { return nil }
        places[index].permits -= permits
        if places[index].permits == 0 { places.remove(at: index) }
        return wait
    }

    private mutating func dropPast(_ now: MonotonicTime) {
        let past = places.firstIndex { $0.due > now } ?? places.count
        places.removeSubrange(..<past)
    }
}
