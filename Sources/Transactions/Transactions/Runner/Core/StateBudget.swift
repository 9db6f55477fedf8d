/// Bounds the memory of the states of a coordinator's running sagas.
///
/// Only large states count. The small ones are bounded by their number, and never wait for the large ones, so a client
/// with large states delays nobody else's sagas.
struct StateBudget: Sendable {
    static let maxSmallBytes: Int = 16 << 10

    let limit: Int
    private var sizes: [String: Int] = [:]
    private var total: Int = 0

    init(limit: Int) {
        self.limit = limit
    }

    static func isLarge(_ bytes: Int) -> Bool { bytes > maxSmallBytes }

    /// Whether another large saga may run, whatever its size. The last one exceeds the limit, so that none starves.
    var hasRoom: Bool { total < limit }

    /// Records the size of a saga's state, and returns whether the other sagas leave room for it.
    @discardableResult
    mutating func set(_ bytes: Int, for id: String) -> Bool {
        remove(id)
        guard Self.isLarge(bytes) else { return true }
        let fits: Bool = hasRoom
        sizes[id] = bytes
        total += bytes
        return fits
    }

    mutating func remove(_ id: String) {
        total -= sizes.removeValue(forKey: id) ?? 0
    }
}
