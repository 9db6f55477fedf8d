import ApusChannels
import ApusPrimitives
import ApusSQL

/// A database that takes part in two-phase commits. It tracks the prepared transactions that still need an outcome.
final class TwoPhaseParticipant: Sendable {
    let name: String
    let database: any PreparingDatabase
    let doubts = Locked(TwoPhaseDoubts())
    /// Wakes this database's recovery loop early, for example when a transaction could not end one of its branches.
    let wakeUps = Channel<Void>(capacity: 1)
    private let knownIdentity = Locked<String?>(nil)

    init(name: String, database: any PreparingDatabase) {
        (self.name, self.database) = (name, database)
    }

    /// The unique ID that the database last reported for itself; nil until it has responded once.
    var lastIdentity: String? { knownIdentity.withLock { $0 } }

    func identity() async throws -> String {
        if let lastIdentity { return lastIdentity }
        return try await queryIdentity()
    }

    /// Asks the database for its unique ID, and caches the ID. Call this instead of `identity()` to detect that another
    /// database has replaced the original at the same network address.
    func queryIdentity() async throws -> String {
        let identity = try await database.preparingIdentity()
        knownIdentity.withLock { $0 = identity }
        return identity
    }
}
