import ApusPrimitives
import ApusSQL
import TestSupport
import Testing

/// Inserts numbers into a table without a key, so that duplicates show, and records the outcome of each call.
final class Writers: Sendable {
    private struct State {
        var acknowledged: Set<Int> = []
        var unknown: Set<Int> = []
        var errors = 0
        var isOver = false
    }

    private let state = Locked(State())

    /// Writes while `body` runs. Then each acknowledged write must be stored once, and no rejected one.
    static func run(on database: any SQLDatabase, _ body: (Writers) async throws -> Void) async throws {
        let writers = Writers()
        try await withThrowingDiscardingTaskGroup { group in
            for writer in 0..<6 { group.addTask { try await writers.write(from: writer << 32, to: database) } }
            try await writers.waitForProgress()
            try await body(writers)
            try await writers.waitForProgress()
            writers.state.withLock { $0.isOver = true }
        }
        let stored = try await database.query("SELECT id FROM items").map { try $0.decode(at: 0, as: Int.self) }
        let outcomes = writers.state.withLock { $0 }
        #expect(stored.count == Set(stored).count, "written twice")
        #expect(Set(stored).subtracting(outcomes.unknown).symmetricDifference(outcomes.acknowledged) == [])
    }

    func waitForProgress() async throws {
        let goal = state.withLock { $0.acknowledged.count } + 50
        try await eventually { state.withLock { $0.acknowledged.count } >= goal }
    }

    func waitForError() async throws {
        try await eventually { state.withLock { $0.errors } > 0 }
    }

    private func write(from first: Int, to database: any SQLDatabase) async throws {
        var id = first
        try await eventually(within: .seconds(3_600)) {
            id += 1
            let insert: SQLQuery = "INSERT INTO items VALUES (\(id))"
            let error = try await failure {
                id % 2 == 0
                    ? try await database.execute(insert) : try await database.transaction { try $0.execute(insert) }
            }
            if let error, error.retry == .never, error.code != .outcomeUnknown { throw error }
            return state.withLock { state in
                if error == nil { state.acknowledged.insert(id) } else { state.errors += 1 }
                if error?.code == .outcomeUnknown { state.unknown.insert(id) }
                return state.isOver
            }
        }
    }
}
