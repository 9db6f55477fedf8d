import ApusCoordination
import ApusEtcd
import ApusEtcdAPI
import ApusKV
import ServiceLifecycle

/// The session of a command that needs only a coordination store. Responses of etcd keep their whole header.
struct CtlStoreSession: Sendable {
    let store: any CoordinationStore & Service
    let output: CtlOutput
    var user: String?

    private var etcd: EtcdClient? { (store as? EtcdStore)?.client }

    func range(_ request: EtcdRangeRequest) async throws -> EtcdRangeResponse {
        if let etcd { return try await etcd.range(request) }
        let result: RangeResponse = try await store.range(RangeRequest(request))
        return Self.headed(EtcdRangeResponse(result), \.header, result.revision)
    }

    func put(_ request: EtcdPutRequest) async throws -> EtcdPutResponse {
        if let etcd { return try await etcd.put(request) }
        let result: PutResponse = try await store.put(PutRequest(request))
        return Self.headed(EtcdPutResponse(result), \.header, result.revision)
    }

    func deleteRange(_ request: EtcdDeleteRangeRequest) async throws -> EtcdDeleteRangeResponse {
        if let etcd { return try await etcd.deleteRange(request) }
        let result: DeleteRangeResponse = try await store.delete(DeleteRangeRequest(request))
        return Self.headed(EtcdDeleteRangeResponse(result), \.header, result.revision)
    }

    func txn(_ request: EtcdTxnRequest) async throws -> EtcdTxnResponse {
        if let etcd { return try await etcd.txn(request) }
        let result: TxnResponse = try await store.txn(TxnRequest(request))
        return Self.headed(EtcdTxnResponse(result), \.header, result.revision)
    }

    private static func headed<Response>(
        _ response: Response, _ header: WritableKeyPath<Response, EtcdResponseHeader>, _ revision: Revision
    ) -> Response {
        var response: Response = response
        response[keyPath: header].revision = revision.rawValue
        return response
    }
}

/// A command that works with etcd and with a store in PostgreSQL.
protocol StoreLeaf: CtlLeaf {
    func run(_ session: CtlStoreSession) async throws
}

extension StoreLeaf {
    func run(_ session: CtlSession) async throws {
        let store = EtcdStore(session.client, logger: .quiet)
        try await run(CtlStoreSession(store: store, output: session.output, user: session.settings.user?.name))
    }

    /// Returns false, and does nothing, if the endpoints are those of etcd.
    func runOnPostgres(output: CtlOutput) async throws -> Bool {
        guard let store = try await global.postgresStore(usesDatabaseURL: self is any ConfigLeaf, logger: .quiet)
        else { return false }
        do {
            try await run(CtlStoreSession(store: store, output: output))
        } catch let error as CoordinationError {
            throw CtlFailure(error)
        }
        return true
    }
}

extension CtlFailure {
    init(_ error: CoordinationError) {
        self.init(.error, error.message + (error.mayHaveHappened ? "; the change may have been made" : ""))
    }
}
