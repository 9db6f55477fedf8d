import ApusApp
import ApusChannels
import ApusPrimitives
import ApusSiteHealth
import ApusSites
import ServiceLifecycle

/// Holds back the public requests of a process until it has seen the replicas that they need ready.
///
/// Once is enough, because all instances and partitions share the replicated data, and a restore needs a restart.
final class SiteAdmission: Service {
    private static let pollInterval: Duration = .milliseconds(100)

    private let site: LocalSite
    private let app: AppContext
    /// The replicas that have not been seen ready, each with the signal that ends the wait for it.
    private let unready: Locked<[ShopPart: Signal<Void>]> = Locked(
        Dictionary(uniqueKeysWithValues: ShopPart.siteStores.map { ($0.part, Signal<Void>()) }))
    /// By this time, a site that can reach the others has noticed that.
    private let staleReadsBegin: MonotonicTime = TimeSource.continuous.now() + SiteTiming().silence

    init(_ site: LocalSite, in app: AppContext) {
        self.site = site
        self.app = app
    }

    /// Waits briefly until the data of a request has caught up.
    ///
    /// - Throws: `Problem` 503, also during a failure drill.
    func admit(_ path: String, isRead: Bool) async throws {
        if site.network.drill == .fail { throw site.unavailable("is down for a drill") }
        guard !unready.withLock({ $0.isEmpty }) else { return }
        let isBrowsing: Bool = isRead && Self.isCatalog(path)
        let parts: [ShopPart] = isBrowsing ? [.inventory] : Self.parts(behind: path)
        let signals: [Signal<Void>] = unready.withLock { unready in parts.compactMap { unready[$0] } }
        guard !signals.isEmpty else { return }
        var allowsStaleRead: Bool = false
        if isBrowsing {
            allowsStaleRead = (try? await app.peer(Inventory.self).call(SiteCatalog.isSharedMethod)) == true
        }
        let wait: Duration = allowsStaleRead ? staleReadsBegin - TimeSource.continuous.now() : SiteReplica.timeout
        guard wait > .zero else { return }
        do {
            try await Deadline.within(wait) { for signal in signals { try await signal.value } }
        } catch {
            guard allowsStaleRead else { throw site.notCaughtUp }
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            await withDiscardingTaskGroup { group in
                for (part, _) in ShopPart.siteStores { group.addTask { try? await self.watch(part) } }
            }
        }
        try? await gracefulShutdown()
    }

    /// Returns whether a path only shows products, for which outdated data does no harm: an order checks the stock again.
    private static func isCatalog(_ path: String) -> Bool {
        path == "/" || path == "/products" || path.hasPrefix("/products/") || path.hasPrefix("/store/products/")
    }

    /// Carts and orders do not wait for the accounts, so that they also start while those are down. A page may use anything.
    private static func parts(behind path: String) -> [ShopPart] {
        switch path.split(separator: "/").first {
        case "cart": [.cart]
        case "orders": [.order]
        case "users": [.user]
        case "auth", "oauth": [.auth, .user]
        case ".well-known": [.auth]
        default: ShopPart.siteStores.map(\.part)
        }
    }

    private func watch(_ part: ShopPart) async throws {
        while await !isReady(part) { try await TimeSource.continuous.sleep(for: Self.pollInterval) }
        unready.withLock { $0.removeValue(forKey: part) }?.send()
    }

    private func isReady(_ part: ShopPart) async -> Bool {
        do {
            // A process of the shop that is becoming the first site has nothing to catch up with.
            return try await app.peer(part.component).callIfPresent(part.replicaID.state, NoContent())?.isReady ?? true
        } catch {
            return false
        }
    }
}
