import ApusMessaging
import ApusObservability
import ApusPrimitives
import ApusSQL
import Logging
import TestSupport
import Testing

/// A process has only one bootstrap, so each test has its own process.
struct LateBindingTests {
    @Test func `parts that are created before the bootstrap reach the exporter and the metrics`() async {
        await #expect(processExitsWith: .success) { try await checkEarlyParts() }
    }

    @Test func `an early logger gets the format and the level, and keeps its own settings`() async {
        await #expect(processExitsWith: .success) { try checkEarlyLoggers() }
    }

    @Test func `a program's own log backend is kept`() async {
        await #expect(processExitsWith: .success) { try checkOwnBackend() }
    }
}

private func checkEarlyParts() async throws {
    let database = try SQLiteDatabase.inMemory()
    // The relay logs a warning, because the database has no outbox.
    let relay = OutboxRelay(from: database, interval: .seconds(1), logger: Logger(label: "early")) { _, _ in }
    let output = Locked("")
    let registry = bootstrap(level: .info, into: output)
    let batch = try await recorded(TraceSampling()) {
        try await database.execute("CREATE TABLE seats (id INTEGER)")
        try await running([relay]) {
            try await eventually { output.withLock { $0.contains(#""logger":"early""#) } }
        }
    }
    try #require(batch.logs.contains { $0.logger == "early" })
    try #require(registry.exposition().contains("apus_sql_commits_total{"))
}

private func checkEarlyLoggers() throws {
    var plain = Logger(label: "plain")
    plain[metadataKey: "seat"] = "A1"
    var quiet = Logger(label: "quiet")
    quiet.logLevel = .error
    let custom = Logger(label: "custom") { _ in SwiftLogNoOpLogHandler() }
    let loggers = [plain, quiet, custom].map(\.lateBound)
    let output = Locked("")
    _ = bootstrap(level: .debug, into: output)
    for logger in loggers { logger.debug("held") }
    let lines = output.withLock { $0.split(separator: "\n") }
    try #require(lines.count == 1 && lines[0].contains(#""seat":"A1""#))
}

private func checkOwnBackend() throws {
    let early = Logger(label: "early").lateBound
    let lines = Locked<[String]>([])
    LoggingSystem.bootstrap { _ in LogRecorder(lines) }
    ApusObservability.bootstrap(service: "tests")
    early.info("one")
    Logger(label: "later").info("two")
    try #require(lines.withLock { $0 } == ["one", "two"])
}

private func bootstrap(level: Logger.Level, into output: Locked<String>) -> PrometheusRegistry {
    ApusObservability.bootstrap(service: "tests", logLevel: level) { line in
        output.withLock { $0 += String(decoding: line, as: UTF8.self) }
    }
}
