import ApusPrimitives
public import ApusSQL

/// A transaction over several databases, during its first phase.
public final class TwoPhaseTransaction: Sendable {
    struct Branch: Sendable {
        enum Phase {
            case working
            case prepared(identity: String)
            /// The response to the prepare was lost, so the branch may be prepared already, or become prepared later.
            case unknown
            case failed
        }

        let name: String
        let participant: TwoPhaseParticipant
        var phase = Phase.working
    }

    private struct State {
        var branches: [Branch] = []
        var failure: (any Error)?
        var isClosed = false
    }

    private let id: TwoPhaseID
    private let participants: [TwoPhaseParticipant]
    private let state = Locked(State())

    init(_ id: TwoPhaseID, over participants: [TwoPhaseParticipant]) {
        (self.id, self.participants) = (id, participants)
    }

    /// Runs and prepares one database's part of the transaction. Calls for different databases may overlap.
    ///
    /// - Parameter body: the work in this database. It follows the rules for the body of `SQLDatabase.transaction`.
    /// - Throws: what `body` throws; `SQLError`, with the database's name; `SQLError.Code.misuse` if `database` is
    ///   unknown or was used before. After any error the whole transaction is rolled back, even if the error is caught.
    @discardableResult
    public func prepare<T: Sendable>(
        on database: String, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        var index: Int?
        do {
            let (position, branch) = try add(database)
            index = position
            let identity = try await branch.participant.identity()
            let value = try await branch.participant.database.prepare(as: branch.name, body)
            state.withLock { $0.branches[position].phase = .prepared(identity: identity) }
            return value
        } catch {
            var failure = error
            var phase = Branch.Phase.failed
            if var named = error as? SQLError {
                // `.outcomeUnknown` means that this database may or may not have prepared its part. Record that in
                // `phase`, but throw `.unavailable`, because the whole transaction will roll back either way.
                if named.code == .outcomeUnknown { (named.code, phase) = (.unavailable, .unknown) }
                named.message = "\(database): \(named.message)"
                failure = named
            }
            state.withLock { state in
                state.failure = state.failure ?? failure
                if let index { state.branches[index].phase = phase }
            }
            throw failure
        }
    }

    private func add(_ database: String) throws -> (Int, Branch) {
        guard let participant = participants.first(where: { $0.name == database }) else {
            throw SQLError(.misuse, "no such database; there are: \(participants.map(\.name).joined(separator: ", "))")
        }
        return try state.withLock { state in
            guard !state.isClosed else { throw SQLError(.misuse, "the transaction has ended") }
            guard !state.branches.contains(where: { $0.participant === participant }) else {
                throw SQLError(.misuse, "it is prepared already: do all the work of a database in one call")
            }
            let branch = Branch(name: id.branch(state.branches.count), participant: participant)
            state.branches.append(branch)
            return (state.branches.count - 1, branch)
        }
    }

    func close() -> (branches: [Branch], failure: (any Error)?) {
        state.withLock { state in
            state.isClosed = true
            return (state.branches, state.failure)
        }
    }
}
