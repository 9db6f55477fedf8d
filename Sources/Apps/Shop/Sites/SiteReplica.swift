import ApusApp
import ApusCRDT
import ApusChannels
import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ApusSecurity
import ApusSites
import Logging
import ServiceLifecycle

/// What an instance of a service shares with the other sites, and whether it has enough of it to serve customers.
///
/// No database can tell that it was restored from a copy. So after each start an instance first fetches from a majority of the
/// sites, which gives it back what it had done since.
final class SiteReplica: Service {
    struct State: Codable, Sendable {
        let isReady: Bool
        let load: Double
        let progress: ReplicationProgress
    }

    /// The name of the store of each service that has one.
    static let stores: [(part: ShopPart, name: String)] = [
        (.user, "users"), (.auth, "sessions"), (.cart, "carts"), (.inventory, "stock"), (.order, "orders"),
    ]
    /// How long a request waits for an instance that is not ready, and for other sites to send what it lacks.
    static let patience = Duration.seconds(3)
    private static let longPatience = Duration.seconds(10)
    private static let pause = Duration.milliseconds(100)

    let site: ShopSite
    private let part: ShopPart
    private let logger: Logger
    private let changes: RPCService
    private let progress: @Sendable () async throws -> ReplicationProgress
    private let caughtUpPeers: @Sendable () -> Set<String>
    private let fetch: @Sendable (CRDTPeer) async throws -> Void
    private let prepare: @Sendable () async throws -> Void
    private let load: @Sendable () async throws -> Double
    private let opening = Signal<Void>()
    private let created = TimeSource.continuous.now()
    private let isOpen = Locked(false)

    /// - Parameters:
    ///   - load: from 0 to 1.
    ///   - prepare: what else is needed once the store has caught up; repeated until it succeeds.
    init<Value>(
        _ store: CRDTStore<Value>, of part: ShopPart, at site: ShopSite, logger: Logger,
        load: @escaping @Sendable () async throws -> Double = { 0 },
        prepare: @escaping @Sendable () async throws -> Void = {}
    ) {
        (self.part, self.site, self.logger, self.load, self.prepare) = (part, site, logger, load, prepare)
        changes = store.service
        progress = { try await store.progress() }
        caughtUpPeers = { store.caughtUpPeers }
        fetch = { try await store.catchUp(with: $0) }
    }

    static func settings(of part: ShopPart) -> CRDTStoreSettings {
        var settings = CRDTStoreSettings()
        // Whoever needs an account, a cart or stock at once fetches it; an order that is not copied yet can be lost.
        settings.interval = .milliseconds(part == .order ? 200 : part == .inventory ? 2_000 : 500)
        // A call to a site that does not answer probes fails without traffic.
        settings.maxInterval = .seconds(1)
        return settings
    }

    static func state(of part: ShopPart) -> RPCMethod<NoContent, State> {
        RPCMethod("shop.Site.\(part.rawValue).State", .safe)
    }

    static func catchUp(of part: ShopPart) -> RPCMethod<NoContent, NoContent> {
        RPCMethod("shop.Site.\(part.rawValue).CatchUp", .idempotent)
    }

    var rpc: [RPCService] {
        let own = RPCService("shop.Site.\(part.rawValue)") { service in
            service.on(Self.state(of: part)) { [self] _ in
                State(isReady: isReady, load: try await load(), progress: try await progress())
            }
            service.on(Self.catchUp(of: part)) { [self] _ in
                await catchUp()
                return NoContent()
            }
        }
        return [changes, own]
    }

    var isReady: Bool { isOpen.withLock { $0 } }

    /// With a majority, and with every site that answers, unless that one has not sent this store for `longPatience`.
    var hasCaughtUp: Bool {
        if isReady { return true }
        let peers = caughtUpPeers()
        guard 2 * (peers.count + 1) > site.others.count + 1 else { return false }
        return peers.isSuperset(of: site.reachable) || TimeSource.continuous.now() - created > Self.longPatience
    }

    /// Fetches now from the sites that answer, as far as `patience` allows. It throws nothing: their trouble must open no breaker here.
    func catchUp() async {
        let reachable = site.reachable
        await withDiscardingTaskGroup { group in
            for peer in site.network.peers() where reachable.contains(peer.name) {
                group.addTask { [self] in try? await Deadline.within(Self.patience) { try await self.fetch(peer) } }
            }
        }
    }

    /// - Throws: `Problem` 503 while the site plays dead, or if the instance is not ready within `patience`.
    func admit() async throws {
        guard site.network.drill != .fail else { throw site.unavailable("is down for a drill") }
        guard !isReady else { return }
        do {
            try await Deadline.within(Self.patience) { [opening] in try await opening.value }
        } catch {
            throw site.notCaughtUp
        }
    }

    /// Runs `work` once the instance is ready.
    func delaying(_ work: any Service) -> any Service { Delayed(opening: opening, work: work) }

    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            var warnAt: MonotonicTime? = created + Self.longPatience
            while !isReady, !Task.isCancelled {
                do {
                    guard hasCaughtUp else { throw site.notCaughtUp }
                    try await prepare()
                    isOpen.withLock { $0 = true }
                    opening.send()
                } catch {
                    if let time = warnAt, TimeSource.continuous.now() > time {
                        logger.warning("\(part.rawValue) is not ready yet", metadata: ["error": "\(error)"])
                        warnAt = nil
                    }
                    try? await TimeSource.continuous.sleep(for: Self.pause)
                }
            }
        }
        try? await gracefulShutdown()
    }

    struct Delayed: Service {
        let opening: Signal<Void>
        let work: any Service

        func run() async throws {
            guard (try? await cancelWhenGracefulShutdown { try await opening.value }) != nil else { return }
            try await work.run()
        }
    }
}

extension ShopPlatform {
    /// The database in which all partitions keep what they replicate; nil without partitions. It has no fence, so it is only for
    /// data that merges.
    var firstPartitionDatabase: ComponentDatabase? {
        partition == nil ? nil : runtime.data.databases(of: part.rawValue).first
    }

    /// The store that this service shares with the other sites.
    func store<Value>(
        at site: ShopSite, in database: (any SQLDatabase)? = nil, merging: @escaping CRDTStore<Value>.Merge
    ) -> CRDTStore<Value> {
        CRDTStore(
            SiteReplica.stores.first { $0.part == part }?.name ?? part.rawValue, database: database ?? data.database,
            peers: site.network.peers(), settings: SiteReplica.settings(of: part),
            milliseconds: { [clock] in clock.milliseconds }, logger: logger,
            merging: merging)
    }
}
