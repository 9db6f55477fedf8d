import ApusApp
import ApusChannels
import ApusPrimitives
import ApusSiteHealth
import ApusSites
import ServiceLifecycle

/// Holds back the public requests of a process until it has seen each replica of its site ready.
///
/// Once is enough, because all instances and partitions share the replicated data, and a restore needs a restart.
final class SiteAdmission: Service {
    private static let pollInterval: Duration = .milliseconds(100)

    private let site: LocalSite
    private let app: AppContext
    private let isOpen: Locked<Bool> = Locked(false)
    private let opening: Signal<Void> = Signal()
    /// By this time, a site that can reach the others has noticed that.
    private let staleReadsBegin: MonotonicTime = TimeSource.continuous.now() + SiteTiming().silence

    init(_ site: LocalSite, in app: AppContext) {
        self.site = site
        self.app = app
    }

    /// Waits briefly until the site has caught up.
    ///
    /// - Parameter isBrowsing: whether the site's own catalog will do if it has not.
    /// - Throws: `Problem` 503, also during a failure drill.
    func admit(isBrowsing: Bool) async throws {
        if site.network.drill == .fail { throw site.unavailable("is down for a drill") }
        guard !isOpen.withLock({ $0 }) else { return }
        var allowsStaleRead: Bool = false
        if isBrowsing {
            allowsStaleRead = (try? await app.peer(Inventory.self).call(SiteCatalog.isSharedMethod)) == true
        }
        let wait: Duration = allowsStaleRead ? staleReadsBegin - TimeSource.continuous.now() : SiteReplica.timeout
        if wait > .zero { try? await Deadline.within(wait) { [opening] in try await opening.value } }
        guard allowsStaleRead || isOpen.withLock({ $0 }) else { throw site.notCaughtUp }
    }

    func run() async throws {
        try? await cancelWhenGracefulShutdown { [self] in
            for (part, _) in ShopPart.siteStores {
                while await !isReady(part) { try await TimeSource.continuous.sleep(for: Self.pollInterval) }
            }
            isOpen.withLock { $0 = true }
            opening.send()
        }
        try? await gracefulShutdown()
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
