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

/// Signs the certificates of workloads, and moves rollovers on; see docs/guides/traffic/mesh-identity.md. Any number can share a store.
///
/// ```swift
/// let authority = MeshAuthority(store: store, folder: "data/mesh")
/// let order = WorkloadIdentity(namespace: "shop", account: "order", authority: authority)
/// let services: [any Service] = [store, authority, order]
/// ```
public final class MeshAuthority: Service {
    private struct State {
        var machine = AuthorityMachine()
        /// What `machine` signs by.
        var material: SigningMaterial?
        var key: AuthorityKey?
    }

    /// For an answer of the store.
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

    /// For workloads in this process: it listens nowhere, and creates the trust domain when the store has none.
    public convenience init(
        store: any CoordinationStore, folder: String, trust: TrustSettings = TrustSettings(),
        logger: Logger = Logger(label: "apus.mesh.authority")
    ) {
        var settings = AuthoritySettings(folder: folder)
        settings.creating = trust
        self.init(store: store, settings: settings, logger: logger)
    }

    /// The port for TLS, or nil without one; waits until the authority serves.
    ///
    /// - Throws: what kept it from serving.
    public var boundPort: Int? {
        get async throws { try await listening.value }
    }

    /// Waits for the store, then serves until graceful shutdown or cancellation.
    ///
    /// - Throws: `IdentityError` when the store has no trust domain or the folder is not its own; when it cannot listen.
    public func run() async throws {
        defer { listening.fail(CancellationError()) }
        do {
            try await runUntilShutdown { try await self.waitForStore() }
            guard !Task.isShuttingDownGracefully else { return }
            let (network, local) = (networkServer(), try localServer())
            try await withThrowingTaskGroup(of: Void.self) { group in
                for (server, place) in [(network, "port \(settings.listen?.port ?? 0)"), (local, "its socket")] {
                    group.addTask {
                        do {
                            try await server?.run()
                        } catch {
                            throw IdentityError(.unavailable, "the authority cannot listen on \(place)", cause: error)
                        }
                    }
                }
                group.addTask {
                    if let local, let path = self.settings.socket {
                        guard (try? await local.boundAddress) != nil else { return }
                        try UnixSocketFile.open(path, toEveryone: true)
                    }
                    // Why a server does not listen is told by its own task.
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

    /// The last that was read, however old.
    var lastMaterial: SigningMaterial? { state.withLock { $0.material } }

    /// What the store says now, or what it said last while it is away.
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

    /// - Throws: `IdentityError` for an answer that cannot be used; anything else when there is none.
    private func refresh() async throws {
        let asked = settings.time.now()
        do {
            let record = try await readRecord()
            let (known, last) = state.withLock { ($0.key, $0.material) }
            let key = try known ?? AuthorityKey(folder: settings.folder)
            let material = try SigningMaterial(record, key: key, reusing: last)
            let now = settings.time.now()
            state.withLock { state in
                state.key = key
                state.machine.read(record.trust, asked: asked, answered: now)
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
        // Not once it has served: what an operator destroyed stays away.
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
                let outlook = error is IdentityError ? "signs nothing" : "signs for one more life of a certificate"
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
