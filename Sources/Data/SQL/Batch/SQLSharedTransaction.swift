import ApusPrimitives
import Dispatch

/// Runs the transactions of concurrent callers as one. Each has a body, and records that decide whether the body runs, such as
/// the rows of a barrier. The records of all callers share their statements.
///
/// The result is that of one transaction for each caller. A body that fails or is slow does not affect the others.
package final class SQLSharedTransaction<Input: Sendable, Output: Sendable>: Sendable {
    package typealias Body = SQLBody
    /// Does the work of all bodies. Returns for each input nil, or an error if it failed and wrote nothing.
    package typealias ArrayBody = @Sendable ([Input], any SQLConnection) throws -> [(any Error)?]
    /// Reads the records, passes the indices of the inputs whose bodies are due to `run`, and writes the records of those for
    /// which that returns true. It returns an output for each input.
    package typealias Records =
        @Sendable ([Input], any SQLConnection, _ run: ([Int]) throws -> [Bool]) throws -> [Output]

    private struct Call: Sendable {
        let input: Input
        let body: Body
    }

    private let database: any SQLDatabase
    private let records: Records
    private let timer: SQLBodyTimer
    private let batch: SQLBatch<Call, Result<Output, any Error>>
    /// A simulation chooses the order of the commits itself, and names each after the one body in it.
    private let isShared: Locked<Bool> = Locked(Simulation.world == nil)

    /// - Parameter key: two inputs with the same key are never passed to one call of `records`.
    package init(
        on database: any SQLDatabase, key: @escaping @Sendable (Input) -> String, arrayBody: ArrayBody? = nil,
        timer: SQLBodyTimer = SQLBodyTimer(), records: @escaping Records
    ) {
        self.database = database
        self.records = records
        self.timer = timer
        batch = database.batched(key: { key($0.input) }) { try Self.run($0, on: $1, arrayBody, timer, records) }
    }

    /// Returns the output of the records, which is durable by then.
    ///
    /// - Throws: as `SQLDatabase.transaction`.
    package func callAsFunction(_ input: Input, _ body: @escaping Body) async throws -> Output {
        // A run that was given up as too slow may still be computing, and must not overwrite the results of the next.
        let turnstile = DispatchSemaphore(value: 1)
        let body: Body = { connection in
            turnstile.wait()
            defer { turnstile.signal() }
            try body(connection)
        }
        if isShared.withLock({ $0 }) {
            do {
                return try await batch(Call(input: input, body: SQLSpan.bindingContext(body)), timer: timer).get()
            } catch let error as SQLError where error.code == .needsOwnTransaction {
                if error.cause == nil { isShared.withLock { $0 = false } }
            }
        }
        return try await database.transaction { [records] connection in
            try records([input], connection) { due in
                if !due.isEmpty { try body(connection) }
                return due.map { _ in true }
            }[0]
        }
    }

    private static func run(
        _ calls: [Call], on connection: any SQLConnection, _ arrayBody: ArrayBody?, _ timer: SQLBodyTimer,
        _ records: @escaping Records
    ) throws -> [Result<Output, any Error>] {
        var results: [Result<Output, any Error>] = []
        func attempt(_ work: @escaping ([Int]) throws -> [(any Error)?]) throws {
            var errors: [Int: any Error] = [:]
            let outputs: [Output] = try records(calls.map { $0.input }, connection) { due in
                guard !due.isEmpty else { return [] }
                let own: [(any Error)?] = try timer.measure(due.count) { try work(due) }
                for (index, error) in zip(due, own) where error != nil { errors[index] = error }
                return own.map { $0 == nil }
            }
            results = outputs.indices.map { errors[$0].map(Result.failure) ?? .success(outputs[$0]) }
        }
        func runTogether() throws {
            try attempt { due in
                if let arrayBody { return try arrayBody(due.map { calls[$0].input }, connection) }
                for index in due { try calls[index].body(connection) }
                return due.map { _ in nil }
            }
        }
        guard let savepoints = connection as? any SQLSavepoints else {
            try runTogether()
            return results
        }
        if arrayBody != nil, calls.count > 1,
            try savepoints.inSavepoint({ try savepoints.runShared(runTogether) }) == nil
        {
            return results
        }
        try attempt { due in try savepoints.runEach(due.map { calls[$0].body }) }
        return results
    }
}
