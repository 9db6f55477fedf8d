import ApusApp
import ApusConsole
import ApusCoordination
import ServiceLifecycle

extension ComponentContext {
    /// The database that all partitions share; nil without partitions. It has no fence, so it is only for data that merges.
    var firstPartitionDatabase: ComponentDatabase? { partition == nil ? nil : storedDatabases.first }

    /// Serves `router` on the private port, to which the gateway forwards. Call it last.
    ///
    /// - Parameter byBuyer: whether a request about a buyer runs in that buyer's partition.
    func serveBehindGateway(byBuyer: Bool = false) {
        hostSettings.errorFormat = StoreLayout.errorFormat
        let detail: String = "A part of the shop is unavailable at the moment. Please try again shortly."
        internalMiddleware(PeerProblems(detail: detail))
        if let partition, byBuyer {
            internalMiddleware(BuyerMiddleware(component: instance.component, partition: partition, client: client))
        }
        internalRoutes { [router] in $0.addRoutes(router) }
    }

    /// Declares settings, and lists them on the dashboard.
    func operatorSettings(_ all: [any AnySetting], check: @escaping OperatorSettings.Check = { _, _ in nil }) throws
        -> ConfigCenter
    {
        let center: ConfigCenter = settings(all)
        // A partition's config center stops with the partition, so the dashboard must not keep it.
        if partition == nil { try dependency(Dashboard.operatorSettings).add(center, check: check) }
        return center
    }

    /// Returns a service that repeats `work` in every instance, unlike a job, which runs in only one.
    func repeating(
        _ name: String, every interval: @autoclosure @escaping @Sendable () -> Duration,
        _ work: @escaping @Sendable () async throws -> Void
    ) -> any Service {
        PeriodicWork(name: name, pause: interval, logger: logger, work: work)
    }

    func repeatingWhileActive(_ name: String, every interval: Duration, _ work: @escaping PeriodicStep) -> any Service {
        repeating(name, every: interval, topology?.whileActive(work) ?? work)
    }
}
