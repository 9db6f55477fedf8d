import ApusObservability
import ApusPrimitives
import ApusResilience

/// A read, a transaction or a single statement as a span: with the time that it waited, and the text of its statements,
/// but none of their values.
package struct SQLSpan: Sendable {
    private static let maxStatements = 8
    /// Of the body that this thread runs.
    @TaskLocal private static var statements: Locked<[String]>?

    private let system: String
    private let operation: String

    /// - Parameter system: OpenTelemetry's name of the engine.
    package init(_ operation: String, on system: String) {
        (self.operation, self.system) = (operation, system)
    }

    static func note(_ query: SQLQuery) {
        guard TelemetryRecorder.isOn else { return }
        statements?.withLock { if $0.count < maxStatements { $0.append(query.sql) } }
    }

    /// - Parameter run: hands the body that it is given to the engine.
    package func around<Value: Sendable>(
        _ body: @escaping @Sendable (any SQLConnection) throws -> Value,
        run: (@escaping @Sendable (any SQLConnection) throws -> Value) async throws -> Value
    ) async throws -> Value {
        guard TelemetryRecorder.isOn else { return try await run(body) }
        let (seen, trace) = (Locked<[String]>([]), TraceContext.active)
        return try await measured(statements: { seen.withLock { $0 } }) {
            try await run { connection in
                try Self.$statements.withValue(seen) {
                    // The body runs on the engine's thread; an outbox or a saga that it adds to goes on with the trace.
                    guard let trace else { return try body(connection) }
                    return try TraceContext.$current.withValue(trace) { try body(connection) }
                }
            }
        }
    }

    package func around<Value>(_ query: SQLQuery, run: () async throws -> Value) async throws -> Value {
        guard TelemetryRecorder.isOn else { return try await run() }
        return try await measured(statements: { [query.sql] }, run)
    }

    private func measured<Value>(statements: () -> [String], _ run: () async throws -> Value) async throws -> Value {
        let start = TimeSource.continuous.now()
        var code: SQLError.Code?
        defer {
            TraceContext.endLeaf(after: TimeSource.continuous.now() - start, hasFailed: code != nil) {
                let text = statements()
                // The code alone, since a message may quote values.
                return SpanFacts(
                    "\(system) \(operation)", .client, error: code?.rawValue,
                    [.init("db.system.name", system), .init("db.query.text", text.joined(separator: "; "))])
            }
        }
        do {
            return try await run()
        } catch let error as SQLError {
            code = error.code
            throw error
        }
    }
}
