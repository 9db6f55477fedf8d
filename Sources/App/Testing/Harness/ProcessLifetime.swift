import ApusPrimitives

/// The tasks of a component from one start to its crash.
///
/// Tasks cannot be killed, so they are cancelled, and lose access to the database and to peers.
final class ProcessLifetime: Sendable {
    /// The component was killed before it responded.
    struct KilledError: Error {}

    private struct Member {
        let id: Int
        let cancel: @Sendable () -> Void
    }

    private struct State {
        var isAlive: Bool = true
        var lastID: Int = 0
        var members: [Member] = []
    }

    private let state: Locked<State> = Locked(State())

    var isAlive: Bool { state.withLock { $0.isAlive } }

    func check() throws {
        guard isAlive else { throw CancellationError() }
    }

    /// Runs `body` in a task that is cancelled by `end`, and with the current task.
    ///
    /// - Throws: `KilledError` in place of any result if the lifetime has ended.
    func run<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        let (id, task): (Int, Task<Value, any Error>) = try state.withLock { state in
            guard state.isAlive else { throw KilledError() }
            let task = Task { try await body() }
            state.lastID += 1
            state.members.append(Member(id: state.lastID) { task.cancel() })
            return (state.lastID, task)
        }
        let result = await withTaskCancellationHandler {
            await task.result
        } onCancel: {
            task.cancel()
        }
        state.withLock { $0.members.removeAll { $0.id == id } }
        guard isAlive else { throw KilledError() }
        return try result.get()
    }

    func end() {
        let members = state.withLock { state in
            state.isAlive = false
            return state.members
        }
        for member in members { member.cancel() }
    }
}
