import ApusPrimitives
import Foundation

/// Sessions that all instances see, in a `CacheStore`. A store that loses its data signs everybody out.
///
/// ```swift
/// let sessions = SessionStore<Login>("web", store: redis, idleTimeout: .seconds(1800))
/// let id = try await sessions.begin(Login(user: "ada"))     // for a cookie
/// let login = try await sessions.session(id)
/// ```
///
/// Every function throws `CacheError` or `CancellationError`. There is no fallback while the store is unavailable.
public struct SessionStore<Session: Codable & Sendable>: Sendable {
    private struct Record: Codable {
        var session: Session
        /// The end of the session's lifetime, in seconds since 1970.
        var ends: Double
    }

    /// Smaller differences are normal clock skew between instances.
    private static var clockToleranceSeconds: Double { 60 }

    private let name: String
    private let store: any CacheStore
    private let idleTimeout: Duration
    private let lifetime: Duration

    /// - Parameters:
    ///   - idleTimeout: a session ends when it has not been read or updated for this long.
    ///   - lifetime: the maximum age of a session, by the wall clocks of the instances.
    public init(
        _ name: String, store: any CacheStore, idleTimeout: Duration = .seconds(1_800),
        lifetime: Duration = .seconds(86_400)
    ) {
        (self.name, self.store, self.idleTimeout, self.lifetime) = (name, store, idleTimeout, lifetime)
    }

    /// - Returns: its identifier, a secret of 64 hexadecimal digits.
    /// - Throws: also `EncodingError`.
    public func begin(_ session: Session) async throws -> String {
        let id = randomName()
        let record = Record(session: session, ends: Date.now.timeIntervalSince1970 + lifetime.seconds)
        try await write(record, as: id, onlyIfPresent: false)
        return id
    }

    /// Returns the session and restarts its idle timeout; nil if it has ended or never existed.
    ///
    /// - Throws: also `DecodingError`.
    public func session(_ id: String) async throws -> Session? {
        guard let record = try await record(id), try await store.extend(key(id), ttl: ttl(of: record), ifEqualTo: nil)
        else { return nil }
        return record.session
    }

    /// Replaces the content of a session. Of two concurrent updates, the later one wins.
    ///
    /// - Returns: false if it has ended; it is not revived.
    @discardableResult
    public func update(_ id: String, to session: Session) async throws -> Bool {
        guard var record = try await record(id) else { return false }
        record.session = session
        return try await write(record, as: id, onlyIfPresent: true)
    }

    public func end(_ id: String) async throws {
        if Self.isIdentifier(id) { try await store.delete(key(id), ifEqualTo: nil) }
    }

    private func record(_ id: String) async throws -> Record? {
        guard Self.isIdentifier(id), let json = try await store.get(key(id)) else { return nil }
        var record = try JSONDecoder().decode(Record.self, from: Data(json.array))
        let latest = Date.now.timeIntervalSince1970 + lifetime.seconds
        if record.ends > latest + Self.clockToleranceSeconds {
            // The clock was set back, or the lifetime shortened. This counts as an update.
            record.ends = latest
            guard try await write(record, as: id, onlyIfPresent: true) else { return nil }
        }
        return ttl(of: record) > .zero ? record : nil
    }

    @discardableResult
    private func write(_ record: Record, as id: String, onlyIfPresent: Bool) async throws -> Bool {
        let json = Bytes(try JSONEncoder().encode(record))
        return try await store.set(key(id), to: json, ttl: ttl(of: record), onlyIfPresent: onlyIfPresent)
    }

    private func ttl(of record: Record) -> Duration {
        .seconds(max(0, min(idleTimeout.seconds, record.ends - Date.now.timeIntervalSince1970)))
    }

    private func key(_ id: String) -> String { storeKey("session", name, id) }

    /// Filters out IDs of the wrong length, so that such client input never reaches the store.
    private static func isIdentifier(_ id: String) -> Bool { id.utf8.count == 64 }
}
