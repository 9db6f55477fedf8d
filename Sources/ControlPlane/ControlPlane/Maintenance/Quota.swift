import ApusKV
import ApusPrimitives

/// Estimates how many bytes a write adds to the store, as etcd does (server/etcdserver/quota.go). A write with a
/// nonzero cost is rejected if it would exceed the storage quota, or while the NOSPACE alarm is raised.
enum Quota {
    private static let leaseBytes: Int64 = 64
    private static let keyBytes: Int64 = 256

    static func cost(of command: Command) -> Int64 {
        switch command {
        case .put(let request): cost(of: request)
        case .txn(let request): cost(of: request)
        case .grant: leaseBytes
        case .delete, .compact, .revoke: 0
        }
    }

    private static func cost(of request: TxnRequest) -> Int64 {
        max(cost(of: request.success), cost(of: request.failure))
    }

    private static func cost(of operations: [Operation]) -> Int64 {
        operations.reduce(0) { sum, operation in
            switch operation {
            case .put(let request): sum + cost(of: request)
            case .txn(let request): sum + cost(of: request)
            case .range, .delete: sum
            }
        }
    }

    private static func cost(of request: PutRequest) -> Int64 {
        keyBytes + Int64(request.key.count + request.value.count)
    }
}
