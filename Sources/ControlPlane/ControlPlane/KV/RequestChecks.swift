import ApusEtcdAPI

// Request validation that precedes authentication. The checks run in etcd's order, so clients get the same errors.

extension EtcdRangeRequest {
    func check() throws(EtcdError) {
        guard !key.isEmpty else { throw .emptyKey }
    }
}

extension EtcdPutRequest {
    func check() throws(EtcdError) {
        guard !key.isEmpty else { throw .emptyKey }
        if ignoreValue, !value.isEmpty { throw .valueProvided }
        if ignoreLease, lease != 0 { throw .leaseProvided }
    }
}

extension EtcdDeleteRangeRequest {
    func check() throws(EtcdError) {
        guard !key.isEmpty else { throw .emptyKey }
    }
}

extension EtcdTxnRequest {
    /// Validates a transaction. The longest of `compare`, `success` and `failure` may have up to `maxOperations` items.
    /// That length is subtracted from the limit for nested transactions: 100 items out of 128 leave 28 for each.
    func check(maxOperations: Int) throws(EtcdError) {
        let operations = max(compare.count, success.count, failure.count)
        guard operations <= maxOperations else { throw .tooManyOperations }
        for compare in compare where compare.key.isEmpty { throw .emptyKey }
        for operation in success { try operation.check(maxOperations: maxOperations - operations) }
        for operation in failure { try operation.check(maxOperations: maxOperations - operations) }
    }
}

extension EtcdRequestOp {
    fileprivate func check(maxOperations: Int) throws(EtcdError) {
        switch request {
        case .requestRange(let request): try request.check()
        case .requestPut(let request): try request.check()
        case .requestDeleteRange(let request): try request.check()
        case .requestTxn(let request): try request.check(maxOperations: maxOperations)
        // etcd reports an empty operation with this error.
        case nil: throw .keyNotFound
        }
    }
}
