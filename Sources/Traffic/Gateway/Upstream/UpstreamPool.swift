import ApusCoordination
import ApusHTTP
import ApusResilience
import ApusTraffic
import DequeModule
import NIOCore

/// One event loop's connection pool for an `UpstreamCluster`. It enforces the cluster's limits.
final class UpstreamPool {
    /// The maximum number of requests that may wait for a connection, unless the cluster sets `maxPendingRequests`.
    static let maxPending = 1024

    let plan: UpstreamCluster
    let set: EndpointSet
    let worker: Worker
    /// The pools of the service's partitions; nil for fixed addresses, and if this is itself the pool of a partition.
    let partitions: PartitionPools?
    var tls: UpstreamTLS.Contexts?
    /// The number of route destinations (`Forwarding`s) that use this pool. At 0, the worker removes the pool.
    var users = 0
    /// Whether the newest configuration uses this pool. Older requests may still use it even if this is false.
    var isRouted: Bool = false
    var connectError: String?
    var requests = 0
    var retries = 0
    private let idleTimeout: TimeAmount
    /// The HTTP/1.1 connections that are open or being opened.
    private var connections = 0
    private var pending = Deque<Exchange>()
    private var isServingPending = false

    convenience init(_ plan: UpstreamCluster, worker: Worker, seed: UInt64) {
        self.init(plan, worker: worker, seed: seed, partitions: PartitionPools(plan, worker: worker)) {
            [registered = worker.core.instances] _ in
            // Exclude the instances that belong to a partition, because each partition has its own pool. Requests still
            // use this pool for a moment after a service becomes partitioned. Without the filter, those requests could
            // reach the wrong partition.
            plan.instances { registered($0).filter { $0.partition == nil } }
        }
    }

    init(
        _ plan: UpstreamCluster, worker: Worker, seed: UInt64, partitions: PartitionPools?,
        instances: @escaping (String) -> [ServiceInstance]
    ) {
        self.partitions = partitions
        self.plan = plan
        self.worker = worker
        idleTimeout = TimeAmount(plan.limits.idleTimeout ?? worker.settings.upstreamIdleTimeout)
        set = EndpointSet(
            service: plan.name, table: plan.table, retryBudget: plan.retryBudget ?? .init(), seed: seed,
            locator: EndpointLocator(plan, worker: worker), instances: instances)
    }

    var allSets: [EndpointSet] { [set] + (partitions?.pools.values.map(\.set) ?? []) }

    func usesHTTP2(for request: Request, isMultiplexed: Bool = false) -> Bool {
        guard !request.head.wantsUpgrade, request.head.method != .connect else { return false }
        return switch plan.version {
        case .automatic: request.isGRPC || isMultiplexed
        case .http1: false
        case .http2: true
        case .sameAsClient: request.isHTTP2
        }
    }

    /// Gives `exchange` a connection or an HTTP/2 stream to `endpoint`, now or later, or else fails its attempt.
    func link(_ exchange: Exchange, to endpoint: Endpoint, at now: NIODeadline) {
        if exchange.usesHTTP2 { return linkStream(exchange, to: endpoint) }
        let age = exchange.state.survivesIdleClose ? idleTimeout : min(worker.timeouts.unsafeReuse, idleTimeout)
        if !exchange.needsNewConnection, let kept = endpoint.takeIdle(notIdleSince: now - age) {
            return exchange.attach(kept, kept: true, at: now)
        }
        // At the connection limit, close an idle connection to make room for a new one.
        if !hasRoom { set.endpoints.first { $0.hasIdle }?.closeOldest() }
        if hasRoom { return connect(exchange, to: endpoint) }
        guard pending.count < plan.limits.maxPendingRequests ?? Self.maxPending else { return exchange.overflowed() }
        pending.append(exchange)
    }

    func forget(_ exchange: Exchange) {
        pending.removeAll { $0 === exchange }
        exchange.endpoint?.awaitingHTTP2?.removeAll { $0 === exchange }
    }

    func closeIdle(at now: NIODeadline) {
        partitions?.refresh(at: now)
        for set in allSets {
            // Reload DNS-based endpoints here, since without requests nothing else would notice a changed address.
            if set.locator?.hasNames == true { set.reload(at: now) }
            set.closeIdle(since: now - idleTimeout)
        }
    }

    private var hasRoom: Bool { connections < plan.limits.maxConnections ?? worker.maxConnections }

    private func connect(_ exchange: Exchange, to endpoint: Endpoint) {
        connections += 1
        dial(endpoint, offersHTTP2: false) { [self] channel in
            let handler = UpstreamHandler(endpoint: endpoint, pool: self)
            guard let channel, (try? channel.pipeline.syncOperations.addHandler(handler)) != nil else {
                connectionClosed()
                return exchange.notConnected()
            }
            // If the exchange has ended meanwhile, pool the connection for the next one.
            guard exchange.state.phase == .connecting else { return keep(handler, at: .now()) }
            exchange.attach(handler, kept: false, at: .now())
            exchange.proceed()
        }
    }

    func keep(_ connection: UpstreamHandler, at now: NIODeadline) {
        guard connection.requests < plan.limits.maxRequestsPerConnection ?? .max else { return connection.close() }
        connection.endpoint.keep(connection, atMost: worker.settings.maxIdlePerInstance, at: now)
        servePending()
    }

    func connectionClosed() {
        connections -= 1
        servePending()
    }

    private func servePending() {
        guard !pending.isEmpty, !isServingPending else { return }
        isServingPending = true
        defer { isServingPending = false }
        while hasRoom || set.endpoints.contains(where: \.hasIdle), let next = pending.popFirst() { next.linkAgain() }
    }

    private func linkStream(_ exchange: Exchange, to endpoint: Endpoint) {
        if let connection = endpoint.multiplexed.first(where: \.hasRoom) {
            return exchange.attach(HTTP2UpstreamStream(of: connection), kept: !exchange.needsNewConnection, at: .now())
        }
        guard endpoint.awaitingHTTP2?.append(exchange) == nil else { return }
        endpoint.awaitingHTTP2 = [exchange]
        dial(endpoint, offersHTTP2: true) { [self] channel in
            let added: Void? = channel.flatMap {
                try? $0.pipeline.syncOperations.addHandler(HTTP2UpstreamHandler(endpoint, pool: self, channel: $0))
            }
            guard added == nil else { return }
            for waiting in endpoint.awaitingHTTP2.take() ?? [] { waiting.notConnected() }
        }
    }
}
