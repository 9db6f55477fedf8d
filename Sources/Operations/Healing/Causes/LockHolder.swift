/// The instance whose slow commits keep the others of its service waiting for their database's one write lock.
///
/// The transactions of all of them take equally long then. But they end in rounds: first those of the instance that had
/// the lock, and a moment later those that waited for it.
struct LockHolder {
    /// A longer pause between two ends, in nanoseconds, begins a new round.
    private static let pause: Int64 = 100_000_000
    /// The number of rounds by which it must lead the others. After a stall of the machine any instance is first, and one of two
    /// is first in three of four rounds more often than not.
    private static let minLead: Int = 6
    private static let majority = 0.75

    let place: Place
    let reason: String

    init?(of service: String, in view: SystemView) {
        var (rounds, last) = ([[Place]](), Int64(0))
        for transaction in view.transactions.filter({ $0.place.service == service }).sorted(by: { $0.end < $1.end }) {
            if rounds.isEmpty || transaction.end &- last > Self.pause { rounds.append([]) }
            rounds[rounds.count - 1].append(transaction.place)
            last = transaction.end
        }
        let leaders = rounds.filter { Set($0).count > 1 }.map { $0[0] }
        func leads(_ place: Place) -> Int { leaders.count { $0 == place } }
        guard let place = leaders.first(where: { Double(leads($0)) >= Self.majority * Double(leaders.count) }),
            2 * leads(place) - leaders.count >= Self.minLead
        else { return nil }
        self.place = place
        reason = "the other instances waited for its commit \(leads(place)) of \(leaders.count) times"
    }
}
