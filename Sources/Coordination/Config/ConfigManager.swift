import ApusChannels
public import ApusCoordination
import ApusKV
import ApusObservability
import ApusPrimitives
public import ApusResilience
import Foundation
public import Logging
public import ServiceLifecycle

/// The administrative side of the config center. Services read their settings through `ConfigCenter`.
///
///     let admin = manager.administrator("ada")
///     try await admin.publish("limit: 200", to: ConfigPath(ConfigScope(application: "order"), "application.yml"))
///
/// All state is in the store, so any number of processes can have a manager. `run` caches the published settings in
/// memory, with one watch for all readers.
public final class ConfigManager: Service {
    let store: any CoordinationStore
    let keyring: ConfigKeyring?
    let time: TimeSource
    package let mirror: ConfigMirror
    private let decoded = Locked<(source: Bytes?, list: AccessList)>((nil, AccessList()))

    /// - Parameter keyring: nil if this process neither writes nor reads secrets.
    public init(
        store: any CoordinationStore, keyring: ConfigKeyring? = nil, time: TimeSource = .continuous, logger: Logger
    ) {
        self.store = store
        self.keyring = keyring
        self.time = time
        mirror = ConfigMirror(store: store, time: time, logger: logger.lateBound)
    }

    /// Follows the store until graceful shutdown or cancellation.
    public func run() async throws { try await mirror.run() }

    /// Returns once the store has been read.
    public func waitUntilReady() async throws { try await mirror.waitUntilReady() }

    /// Reads the store once; enough for a short-lived program that does not call `run`.
    public func refresh() async throws { try await mirror.refresh() }

    /// Returns a notification at the start and after each change. Unconsumed notifications are coalesced.
    public func changes() -> ChangeNotices { mirror.changes() }

    /// Returns access with the permissions of a token. An unknown token is treated as no token.
    ///
    /// - Parameter name: the author in the audit when there is no token.
    public func access(token: String?, name: String = "anonymous") -> ConfigAccess {
        ConfigAccess(manager: self, caller: .client(tokenHash: token.map(AccessList.hash)), name: name)
    }

    /// Returns access for a client that signs its requests.
    ///
    /// The key is a token that was granted with a keyring, or the SHA-256 of any token in hexadecimal. The store has
    /// that hash in plaintext, so it opens no secret file.
    package func access(name: String = "anonymous", signedWith isKey: (String) -> Bool) -> ConfigAccess {
        let list: AccessList = accessList
        if let hash = list.holders.keys.first(where: isKey) {
            return ConfigAccess(manager: self, caller: .client(tokenHash: hash), name: name, hasOnlyHash: true)
        }
        for (hash, encrypted) in list.encryptedTokens ?? [:] {
            guard let bytes = keyring?.open(encrypted, AccessList.path(ofToken: hash)) else { continue }
            let token = String(decoding: bytes, as: UTF8.self)
            if isKey(token) { return access(token: token, name: name) }
        }
        return access(token: nil, name: name)
    }

    /// Returns access with the permissions of a holder, for in-process callers that have no token.
    package func access(holder: String) -> ConfigAccess {
        let hash: String? = accessList.holders.first { $0.value.holder == holder }?.key
        return ConfigAccess(manager: self, caller: .client(tokenHash: hash), name: holder)
    }

    /// Returns access without permission checks, for callers that can write to the store anyway.
    public func administrator(_ name: String) -> ConfigAccess {
        ConfigAccess(manager: self, caller: .administrator, name: name)
    }

    /// Long-polls: calls `probe` now and after each change, until it returns a value. Sends no request to the store.
    ///
    /// - Returns: nil at the timeout, or at a graceful shutdown.
    /// - Throws: what `probe` throws, or `CancellationError`.
    public func wait<Found: Sendable>(
        upTo timeout: Duration, for probe: @Sendable () throws -> Found?
    ) async throws -> Found? {
        if let found = try probe() { return found }
        guard timeout > .zero else { return nil }
        let end = time.now() + timeout
        let notices = changes()
        return try await withThrowingTaskGroup(of: Bool.self) { group in
            defer { group.cancelAll() }
            group.addTask {
                try? await cancelWhenGracefulShutdown { try await self.time.sleep(until: end) }
                return false
            }
            while true {
                group.addTask { await notices.contains { true } }
                let hasChanged = try await group.next() == true
                try Task.checkCancellation()
                let found = try probe()
                if found != nil || !hasChanged { return found }
            }
        }
    }

    /// Throws until the first read of the store, so that an unfilled cache is not mistaken for empty settings.
    var contents: ConfigMirror.Contents {
        get throws {
            let contents = mirror.contents
            guard contents.freshness == .neverSynced else { return contents }
            throw CoordinationError(.unavailable, "the settings have not been read yet", retry: .after(.seconds(1)))
        }
    }

    var accessList: AccessList {
        guard let contents = try? contents else { return .closed }
        let source = contents.others[AccessList.key]?.value
        return decoded.withLock { decoded in
            if decoded.source != source { decoded = (source, AccessList(stored: source)) }
            return decoded.list
        }
    }
}
