import ApusChannels
public import ApusCoordination
import ApusGRPC
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSecurity
import Foundation
public import Logging
import NIOCore
public import ServiceLifecycle

/// The certificate authority of the mesh: signs workload certificates and advances root rollovers. Any number of
/// authorities can share a store. See docs/guides/traffic/mesh-identity.md.
///
/// ```swift
/// let authority = MeshAuthority(store: store, folder: "data/mesh")
/// let order = WorkloadIdentity(namespace: "shop", account: "order", authority: authority)
/// let services: [any Service] = [store, authority, order]
/// ```
public final class MeshAuthority: Service {
    private struct State {
        var machine = AuthorityMachine()
        /// The keys and certificates of the trust that `machine` last accepted.
        var material: SigningMaterial?
        var key: AuthorityKey?
    }

    static let storeTimeout = Duration.seconds(3)
    private static let maxPollInterval = Duration.seconds(5)
    private static let warningInterval = Duration.seconds(3600)

    let domain: TrustDomain
    let settings: AuthoritySettings
    let logger: Logger
    private let state = Locked(State())
    private let listening = Signal<Int?>()

    public init(
        store: any CoordinationStore, settings: AuthoritySettings, logger: Logger = Logger(label: "apus.mesh.authority")
    ) {
        domain = TrustDomain(store: store, clock: settings.clock)
        (self.settings, self.logger) = (settings, logger.lateBound)
    }

    /// Creates an authority for workloads in this process. It has no listener, and creates a missing trust domain.
    public convenience init(
        store: any CoordinationStore, folder: String, trust: TrustSettings = TrustSettings(),
        logger: Logger = Logger(label: "apus.mesh.authority")
    ) {
        var settings = AuthoritySettings(folder: folder)
        settings.creating = trust
        self.init(store: store, settings: settings, logger: logger)
    }

    /// The TLS port, or nil without a TLS listener. Waits until the authority is serving.
    ///
    /// - Throws: the error that prevented it from serving.
    public var boundPort: Int? {
        get async throws { try await listening.value }
    }

    /// Waits for the store, then serves until graceful shutdown or cancellation.
    ///
    /// - Throws: `IdentityError` if the store has no trust domain, the key does not match it, or listening fails.
    public func run() async throws {
        defer { listening.fail(CancellationError()) }
        do {
            try await runUntilShutdown { try await self.waitForStore() }
            guard !Task.isShuttingDownGracefully else { return }
            let (network, local) = (networkServer(), try localServer())
            try await withThrowingTaskGroup(of: Void.self) { group in
                for (server, listener) in [(network, "port \(settings.listen?.port ?? 0)"), (local, "its socket")] {
                    group.addTask {
                        do {
                            try await server?.run()
                        } catch {
                            throw IdentityError(
                                .unavailable, "the authority cannot listen on \(listener)", cause: error)
                        }
                    }
                }
                group.addTask {
                    if let local, let path = self.settings.socket {
                        guard (try? await local.boundAddress) != nil else { return }
                        try UnixSocketFile.open(path, toEveryone: true)
                    }
                    // A server that fails to listen throws from its own task.
                    let address = try? await network?.boundAddress
                    guard network == nil || address != nil else { return }
                    self.listening.send(address?.port)
                    try await runUntilShutdown { try await self.follow() }
                }
                for try await _ in group {}
            }
        } catch {
            listening.fail(error)
            throw error
        }
    }

    /// The material that was read last, even if it is stale.
    var lastMaterial: SigningMaterial? { state.withLock { $0.material } }

    /// Reads the material from the store. If that is unavailable, returns the last material unless it is stale.
    func material() async throws -> SigningMaterial {
        var failure: (any Error)?
        do {
            try await refresh()
        } catch let error as IdentityError {
            throw error
        } catch {
            failure = error
        }
        let now = settings.time.now()
        guard let material = state.withLock({ $0.machine.signing(at: now) == nil ? nil : $0.material }) else {
            throw IdentityError(.unavailable, "the authority cannot reach the control plane", cause: failure)
        }
        return material
    }

    func limited<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        try await Deadline.within(Self.storeTimeout, body)
    }

    /// - Throws: `IdentityError` if the record or the key is unusable, and another error if the store does not respond.
    private func refresh() async throws {
        let started = settings.time.now()
        do {
            let record = try await readRecord()
            let (known, last) = state.withLock { ($0.key, $0.material) }
            let key = try known ?? AuthorityKey(folder: settings.folder)
            let material = try SigningMaterial(record, key: key, reusing: last)
            let now = settings.time.now()
            state.withLock { state in
                state.key = key
                state.machine.read(record.trust, started: started, completed: now)
                if state.machine.signing(at: now) == record.trust { state.material = material }
            }
        } catch let error as IdentityError {
            state.withLock { state in
                state.machine.lost()
                state.key = nil
            }
            throw error
        }
    }

    private func readRecord() async throws -> TrustRecord {
        if let found = try await limited({ try await domain.find() }) { return found.record }
        // Create the trust domain only at startup, so that it does not come back after an operator destroyed it.
        guard let trust = settings.creating, lastMaterial == nil else { throw IdentityError.noTrustDomain }
        try await domain.create(trust, folder: settings.folder)
        return try await domain.read().record
    }

    private func waitForStore() async throws {
        while true {
            do {
                return try await refresh()
            } catch let error as IdentityError {
                throw error
            } catch {
                try Task.checkCancellation()
                logger.warning("the authority waits for the control plane", metadata: ["reason": "\(error)"])
                try await settings.time.sleep(for: .seconds(1))
            }
        }
    }

    private func follow() async throws {
        var (isFailing, nextWarning) = (false, settings.time.now())
        while true {
            do {
                try await refresh()
                try await advance()
                if isFailing { logger.notice("the authority can read its trust domain again") }
                isFailing = false
            } catch {
                try Task.checkCancellation()
                let outlook = error is IdentityError ? "signs nothing" : "signs for one more certificate lifetime"
                if !isFailing {
                    logger.error(
                        "the authority cannot read its trust domain, and \(outlook)", metadata: ["reason": "\(error)"])
                }
                isFailing = true
            }
            guard let record = lastMaterial?.record else { return }
            if settings.time.now() >= nextWarning {
                nextWarning = settings.time.now() + Self.warningInterval
                for line in try TrustStatus(record, now: settings.clock.seconds).expiring() {
                    logger.warning("\(line)")
                }
            }
            try await settings.time.sleep(for: min(Self.maxPollInterval, record.trust.life / 10))
        }
    }

    private func advance() async throws {
        let now = settings.time.now()
        guard case (let over?, let key?) = state.withLock({ ($0.machine.due(at: now), $0.key) }) else { return }
        let phase = try await limited {
            try await domain.changeTrust(key) { trust in
                if trust == over { trust.advance() }
                return trust.phase
            }
        }
        logger.notice("the root rollover advanced to its next phase", metadata: ["phase": "\(phase.rawValue)"])
        try await refresh()
    }
}
