import DequeModule
import Foundation

/// Spaces out the groups that are `SERIALIZABLE` because of a transaction beside the turn, so that they are fewer and larger.
///
/// The server remembers each of them until that transaction ends, and has room for about ten per allowed connection.
/// Beyond that, it rejects any that reads and writes rows which have changed often since, although nothing conflicts.
struct GroupPacing {
    /// What the first statement of such a group has returned.
    struct Opening {
        let transaction: Int
        /// The server no longer remembers transactions below this one.
        let oldestRunning: Int
        let maxConnections: Int
    }

    /// The share of the server's room that groups may take without any gap. Other replicas need theirs too.
    private static let freeShare: Double = 0.06
    /// The gap doubles with each further share of this size.
    private static let doublingShare: Double = 0.05
    private static let minGap: Duration = .milliseconds(10)
    private static let maxGap: Duration = .milliseconds(500)
    /// The server's own processes count like connections.
    private static let serverProcesses: Int = 20

    private var remembered: Deque<Int> = []
    /// The time between the latest group and the next.
    private(set) var gap: Duration = .zero

    /// - Parameter wasRejected: whether the server has rejected the group, which shows that others have taken its room.
    mutating func note(_ opening: Opening, wasRejected: Bool) {
        let room = Double(10 * (opening.maxConnections + Self.serverProcesses))
        let weight: Int = wasRejected ? Int(room * Self.doublingShare) : 1
        // More would not widen the gap, and a transaction may last for days.
        if gap < Self.maxGap { remembered += repeatElement(opening.transaction, count: weight) }
        remembered.trimPrefix { $0 < opening.oldestRunning }
        let doublings: Double = (Double(remembered.count) / room - Self.freeShare) / Self.doublingShare
        gap = doublings < 0 ? .zero : min(Self.maxGap, Self.minGap * exp2(doublings))
    }
}
