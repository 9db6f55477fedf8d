public import ApusCRDT
import ApusChannels
public import ApusConsistency
import ApusObservability
import ApusPrimitives
public import ApusRPC
import ApusResilience
import ApusSiteHealth
public import Logging
public import ServiceLifecycle

/// Keeps an instance from serving requests until its `CRDTStore` has caught up with the other sites.
///
/// A database cannot detect that it was restored from a backup. So after every start, the instance first fetches
/// changes from a majority of the sites, which recovers any of its own writes that a restore has lost. Run this class
/// as a service, next to the store.
public final class SiteReplica: Service {
    /// Names a replica, and declares the RPC methods with which other services of the same site can call that replica.
    public struct ID: Sendable {
        fileprivate let component: String
        fileprivate let service: String

        /// Creates the ID of a replica. Its RPC service is named `<application>.Site.<component>`.
        public init(application: String, component: String) {
            self.component = component
            service = "\(application).Site.\(component)"
        }

        /// The method that returns the replica's state.
        public var state: RPCMethod<NoContent, State> { RPCMethod("\(service).State", .safe) }
        /// The method that runs `SiteReplica.catchUp()`.
        public var catchUp: RPCMethod<NoContent, NoContent> { RPCMethod("\(service).CatchUp", .idempotent) }
    }

    /// A replica's contribution to the `SiteReport`.
    public struct State: Codable, Sendable {
        public let isReady: Bool
        /// How busy the instance is, from 0 (idle) to 1 (full). The replica's `load` closure supplies the value.
        public let load: Double
        public let progress: ReplicationProgress
    }

    /// The maximum wait for the replica to become ready (`admit`), and for other sites to respond (`catchUp`).
    public static let timeout: Duration = .seconds(3)
    private static let startupTimeout: Duration = .seconds(10)
    private static let pollInterval: Duration = .milliseconds(100)

    public let site: LocalSite
    private let id: ID
    private let logger: Logger
    private let changes: RPCService
    private let progress: @Sendable () async throws -> ReplicationProgress
    private let caughtUpPeers: @Sendable () -> Set<String>
    private let fetch: @Sendable (CRDTPeer) async throws -> Void
    private let replicate: @Sendable () async -> Void
    private let prepare: @Sendable () async throws -> Void
    private let load: @Sendable () async throws -> Double
    private let opening: Signal<Void> = Signal()
    private let created: MonotonicTime = TimeSource.continuous.now()
    private let isOpen: Locked<Bool> = Locked(false)
    /// Whether replication pauses while the sites are idle. If so, idle time is not reported as replication lag.
    private let sleepsWhenIdle: Locked<Bool> = Locked(false)

    /// - Parameters:
    ///   - store: the store to replicate, whose peers must be `site.network.peers()`.
    ///   - load: returns the load of the instance, from 0 to 1.
    ///   - prepare: runs once the store has caught up, and is repeated until it succeeds. The replica is then ready.
    public init<Value: CRDT>(
        _ store: CRDTStore<Value>, id: ID, at site: LocalSite, logger: Logger,
        load: @escaping @Sendable () async throws -> Double = { 0 },
        prepare: @escaping @Sendable () async throws -> Void = {}
    ) {
        self.id = id
        self.site = site
        self.logger = logger.lateBound
        self.load = load
        self.prepare = prepare
        changes = store.service
        progress = { try await store.progress() }
        caughtUpPeers = { store.caughtUpPeers }
        fetch = { try await store.catchUp(with: $0) }
        let activity: SiteActivity = site.activity
        replicate = {
            await store.run(onUpdate: { activity.record() }) { peer in
                let gate: SiteActivity.Gate = activity.makeGate()
                return { try await gate.run { try await store.catchUp(with: peer) } }
            }
        }
    }

    /// Returns a background service that replicates the `CRDTStore`. Use it instead of `CRDTStore.run`.
    ///
    /// Replication pauses while no site changes any data. A write by this process resumes replication, but a write by
    /// another process can go unnoticed. To detect such writes, make the site's health check return this replica's
    /// `State.progress` in `SiteReport.copies`.
    public func replication() -> any Service {
        sleepsWhenIdle.withLock { $0 = true }
        return ClosureService(replicate)
    }

    /// The RPC services that the instance should serve. They replicate the store, and report and refresh its state.
    public var rpc: [RPCService] {
        let own: RPCService = RPCService(id.service) { service in
            service.on(id.state) { [self] _ in
                State(isReady: isReady, load: try await load(), progress: try await currentProgress())
            }
            service.on(id.catchUp) { [self] _ in
                await catchUp()
                return NoContent()
            }
        }
        return [changes, own]
    }

    /// Whether the store has caught up and `prepare` has succeeded. It never becomes false again.
    public var isReady: Bool { isOpen.withLock { $0 } }

    /// Whether the store has caught up with a majority of the sites, counting this site. During the first 10 s after
    /// the replica is created, the store must also have caught up with every reachable site.
    public var hasCaughtUp: Bool {
        if isReady { return true }
        let peers = caughtUpPeers()
        guard 2 * (peers.count + 1) > site.others.count + 1 else { return false }
        return peers.isSuperset(of: site.reachable) || TimeSource.continuous.now() - created > Self.startupTimeout
    }

    /// Fetches the changes of all reachable sites, within `timeout`.
    ///
    /// Errors are ignored on purpose. Other services at this site call this method by RPC. If the method failed
    /// whenever a remote site was down, the callers' circuit breakers would block calls to this healthy instance.
    public func catchUp() async {
        let reachable = site.reachable
        await withDiscardingTaskGroup { group in
            for peer in site.network.peers() where reachable.contains(peer.name) {
                group.addTask { [self] in try? await Deadline.within(Self.timeout) { try await self.fetch(peer) } }
            }
        }
    }

    /// Waits until the instance may serve a request.
    ///
    /// - Throws: `Problem` 503 while the site simulates an outage (`SiteDrill.fail`), or if the replica is not ready
    ///   within `timeout`.
    public func admit() async throws {
        try checkDrill()
        guard !isReady else { return }
        do {
            try await Deadline.within(Self.timeout) { [opening] in try await opening.value }
        } catch {
            throw site.notCaughtUp
        }
    }

    /// Waits briefly for this replica to become ready. Returns even if it is not, so the caller can serve stale data.
    ///
    /// A replica that is partitioned from the other sites may never become ready. So the wait ends no later than
    /// `SiteTiming.silence` (4 s by default) after the replica was created.
    ///
    /// - Throws: `Problem` 503 during a failure drill.
    public func admitStaleRead() async throws {
        try checkDrill()
        let remaining: Duration = created + site.network.settings.timing.silence - TimeSource.continuous.now()
        guard !isReady, remaining > .zero else { return }
        try? await Deadline.within(remaining) { [opening] in try await opening.value }
    }

    /// Waits without a time limit until the replica is ready.
    ///
    /// - Throws: `CancellationError`.
    public func waitUntilReady() async throws { try await opening.value }

    public func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            var warnAt: MonotonicTime? = created + Self.startupTimeout
            while !isReady, !Task.isCancelled {
                do {
                    guard hasCaughtUp else { throw site.notCaughtUp }
                    try await prepare()
                    isOpen.withLock { $0 = true }
                    opening.send()
                } catch {
                    if let time = warnAt, TimeSource.continuous.now() > time {
                        logger.warning(
                            "\(id.component) is not ready yet", metadata: ["error": "\(ErrorText.describe(error))"])
                        warnAt = nil
                    }
                    try? await TimeSource.continuous.sleep(for: Self.pollInterval)
                }
            }
        }
        try? await gracefulShutdown()
    }

    private func checkDrill() throws {
        if site.network.drill == .fail { throw site.unavailable("is down for a drill") }
    }

    private func currentProgress() async throws -> ReplicationProgress {
        var current: ReplicationProgress = try await progress()
        guard sleepsWhenIdle.withLock({ $0 }) else { return current }
        current.peers = current.peers.map { .init(name: $0.name, age: $0.age.map(site.activity.lag)) }
        return current
    }
}
