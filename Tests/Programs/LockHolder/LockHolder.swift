import ApusConfig
import ApusCoordination
import ApusEtcd
import ApusKV
import ApusMessaging
import ApusPostgres
import ApusPrimitives
import ApusSQL
import Foundation
import Logging

/// The processes of `PausedHolderTests`: `old|new ENDPOINT BROKER_PORT SQLITE_FILE POSTGRES_URL`.
///
/// Each takes one lock, writes its name to every kind of store, and reports the outcome and what that store then has.
/// The old one stops itself before it writes.
@main
struct LockHolder {
    private static let logger = Logger(label: "holder") { _ in SwiftLogNoOpLogHandler() }
    private static let attempts = 50

    let name: String
    let token: FencingToken

    static func main() async throws {
        let words = Array(CommandLine.arguments.dropFirst())
        try await EtcdStore.with([words[1]], logger: logger) { store in
            let pauses = words[0] == "old"
            // The old holder is meant to lose its short lease. If it loses the lease too early, it tries again.
            let locks = LockClient(store: store, holder: words[0], leaseTTLSeconds: pauses ? 2 : 3_600, logger: logger)
            do {
                try await locks.mutex("report").withLock { held in
                    say("acquired")
                    if pauses { raise(SIGSTOP) }
                    say("held: \(held.isHeld)")
                    let holder = LockHolder(name: words[0], token: held.token)
                    // An unstructured task stands for a write that is in flight and cannot be cancelled.
                    try await Task { try await holder.writeEverywhere(store, words) }.value
                }
                say("released")
            } catch let error as CoordinationError where error.code == .lockLost && error.cause == nil {
                say("lost")
            }
        }
    }

    private func writeEverywhere(_ store: EtcdStore, _ words: [String]) async throws {
        try await report("store") {
            let put = PutRequest(key: "writer", value: Bytes(name))
            _ = try await store.txn(TxnRequest(success: [.put(put)]), fencedBy: token)
        } read: {
            try await store.get("writer")?.value.text
        }
        try await write(to: ConfigManager(store: store, logger: Self.logger))
        try await write(to: RemoteBroker(port: Int(words[2]) ?? 0))
        let sqlite = try SQLiteDatabase(path: words[3])
        defer { sqlite.close() }
        try await write(to: sqlite, called: "SQLite")
        let postgres = try await retrying { try await PostgresDatabase(PostgresAddress(words[4])) }
        defer { postgres.close() }
        try await write(to: postgres, called: "PostgreSQL")
    }

    private func write(to config: ConfigManager) async throws {
        let (access, path) = (config.administrator(name), ConfigPath(ConfigScope(application: "order"), "writer.txt"))
        try await report("config center") {
            try await config.refresh()
            try await access.publish(name, to: path, ConfigWrite(fence: token))
        } read: {
            try await config.refresh()
            return try access.file(path)?.text
        }
    }

    private func write(to broker: RemoteBroker) async throws {
        let group = ConsumerGroup("readers", topic: "writers")
        try await report("messaging") {
            try await broker.declare(Topic(group.topic, partitions: 1))
            try await broker.declare(group)
            try await broker.publish(Message(name), to: group.topic, options: PublishOptions(fencingToken: token))
        } read: {
            try await broker.peek(group, limit: 2 * Self.attempts).last?.message.text
        }
        await broker.close()
    }

    private func write(to database: any SQLDatabase, called engine: String) async throws {
        let statements: [SQLQuery] = ["CREATE TABLE writer (name TEXT)", "INSERT INTO writer VALUES ('')"]
        try await report(engine) {
            try await database.migrate([SQLMigration("writer", statements: statements)])
            try await database.transaction(fencedBy: token) { _ = try $0.execute("UPDATE writer SET name = \(name)") }
        } read: {
            try await database.query("SELECT name FROM writer")[0].decode(at: 0, as: String.self)
        }
    }

    private func report(_ store: String, write: () async throws -> Void, read: () async throws -> String?) async throws
    {
        let outcome = try await retrying {
            do { try await write() } catch let error where Self.isFenced(error) { return "fenced" }
            return "written"
        }
        Self.say("\(store): \(outcome), has \(try await retrying(read) ?? "nothing")")
    }

    /// Retries `body`, because a connection may have timed out while the process was stopped.
    private func retrying<Value>(_ body: () async throws -> Value) async throws -> Value {
        for _ in 1..<Self.attempts {
            do { return try await body() } catch { continue }
        }
        return try await body()
    }

    private static func isFenced(_ error: any Error) -> Bool {
        (error as? CoordinationError)?.code == .fenced || (error as? SQLError)?.code == .fenced
            || (error as? MessagingError)?.code == .fenced
    }

    private static func say(_ line: String) {
        FileHandle.standardOutput.write(Data("> \(line)\n".utf8))
    }
}
