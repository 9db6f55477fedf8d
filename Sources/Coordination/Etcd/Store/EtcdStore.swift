public import ApusCoordination
import ApusEtcdAPI
import ApusGRPC
public import ApusKV
import ApusObservability
import ApusRuntime
public import Logging
public import ServiceLifecycle
import SwiftProtobuf

/// A coordination store over the network: `apus server`, or etcd 3.4 and later.
///
///     try await EtcdStore.with(["http://127.0.0.1:2379"]) { store in
///         try await store.put("key", "value")
///     }
///
/// Reads, writes and leases work from `init` on. Watches need `run`, which carries all of them over one stream; a call
/// of `watch` waits for it. If the member that serves a watch fails, the watch resumes at another one after the last
/// revision that it has seen.
///
/// A write whose response was lost is not retried, and its error has `mayHaveHappened`. One that certainly did not take
/// effect is retried within the client's call timeout.
public final class EtcdStore: CoordinationStore, Service {
    public let client: EtcdClient
    let watches: WatchMultiplexer
    private let monitor: PartMonitor = PartMonitor("EtcdStore", mustRun: false)

    public init(_ client: EtcdClient, logger: Logger = Logger(label: "apus.etcd.store")) {
        self.client = client
        watches = WatchMultiplexer(client: client, logger: logger.lateBound)
    }

    /// - Throws: `CoordinationError` `.invalidRequest`, as `EtcdClient.init`.
    public convenience init(
        _ endpoints: [String], settings: EtcdClientSettings = EtcdClientSettings(),
        logger: Logger = Logger(label: "apus.etcd.store")
    ) throws {
        let logger: Logger = logger.lateBound
        do {
            self.init(try EtcdClient(endpoints, settings: settings, logger: logger), logger: logger)
        } catch let error as GRPCError {
            throw CoordinationError(error, isWrite: false)
        }
    }

    /// Runs a store for as long as `body` takes, and closes its connections after that.
    public static func with<Value: Sendable>(
        _ endpoints: [String], settings: EtcdClientSettings = EtcdClientSettings(),
        logger: Logger = Logger(label: "apus.etcd.store"), _ body: @Sendable (EtcdStore) async throws -> Value
    ) async throws -> Value {
        let store = try EtcdStore(endpoints, settings: settings, logger: logger)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await store.run() }
            let outcome: Result<Value, any Error>
            do { outcome = .success(try await body(store)) } catch { outcome = .failure(error) }
            group.cancelAll()
            while let result = await group.nextResult() {
                if case .failure(let error) = result, !(error is CancellationError) { throw error }
            }
            return try outcome.get()
        }
    }

    /// Serves the watches until graceful shutdown or cancellation, and closes the connections. Stop it after its users.
    public func run() async throws {
        monitor.markStarted()
        do {
            try await cancelWhenGracefulShutdown { try await self.watches.run() }
        } catch is CancellationError {}
        await client.close()
        try Task.checkCancellation()
    }

    public func range(_ request: RangeRequest) async throws -> RangeResponse {
        RangeResponse(try await read { try await $0.range(EtcdRangeRequest(request.onWire)) })
    }

    public func put(_ request: PutRequest) async throws -> PutResponse {
        PutResponse(try await write { try await $0.put(EtcdPutRequest(request)) })
    }

    public func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse {
        DeleteRangeResponse(try await write { try await $0.deleteRange(EtcdDeleteRangeRequest(request.onWire)) })
    }

    public func txn(_ request: TxnRequest) async throws -> TxnResponse {
        let message = EtcdTxnRequest(request.onWire)
        let response = try await call(isWrite: !message.isReadOnly) { try await $0.txn(message) }
        do {
            return try TxnResponse(response)
        } catch {
            throw CoordinationError(.unavailable, "invalid response: \(error)", mayHaveHappened: true)
        }
    }

    public func grantLease(ttlSeconds: Int64) async throws -> LeaseGrant {
        // etcd would grant its minimum instead of failing.
        guard ttlSeconds >= 1 else {
            throw CoordinationError(.invalidRequest, "a lease of \(ttlSeconds) seconds: it must be at least 1")
        }
        let response = try await write { try await $0.leaseGrant(.with { $0.ttl = ttlSeconds }) }
        return LeaseGrant(id: LeaseID(response.id), ttlSeconds: response.ttl)
    }

    public func keepAlive(_ lease: LeaseID) async throws -> Int64 {
        let response = try await read { try await $0.leaseKeepAlive(.with { $0.id = lease.rawValue }) }
        guard response.ttl > 0 else { throw CoordinationError(.leaseNotFound, "the lease \(lease) is not there") }
        return response.ttl
    }

    public func revokeLease(_ lease: LeaseID) async throws {
        _ = try await write { try await $0.leaseRevoke(.with { $0.id = lease.rawValue }) }
    }

    public func compact(at revision: Revision) async throws {
        _ = try await write { try await $0.compact(.with { $0.revision = revision.rawValue }) }
    }

    public func watch(_ request: WatchRequest) async throws -> CoordinationWatch {
        guard !request.range.isEmpty else {
            throw CoordinationError(.invalidRequest, "a watch on an empty range")
        }
        monitor.requireRun()
        return try await watches.watch(request)
    }

    private func read<Value: Sendable>(_ body: (EtcdClient) async throws -> Value) async throws -> Value {
        try await call(isWrite: false, body)
    }

    private func write<Value: Sendable>(_ body: (EtcdClient) async throws -> Value) async throws -> Value {
        try await call(isWrite: true, body)
    }

    private func call<Value: Sendable>(
        isWrite: Bool, _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        do {
            return try await body(client)
        } catch let error as GRPCError {
            if error.code == .cancelled { try Task.checkCancellation() }
            throw CoordinationError(error, isWrite: isWrite)
        }
    }
}
