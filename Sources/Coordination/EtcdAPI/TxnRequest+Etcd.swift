public import ApusKV
import ApusPrimitives

extension TxnRequest {
    /// - Throws: `.keyNotFound` for an empty operation, as in etcd; `.invalidSortOption`.
    package init(_ request: EtcdTxnRequest) throws(EtcdError) {
        self.init()
        for compare in request.compare { compares.append(Compare(compare)) }
        for operation in request.success { success.append(try Operation(operation)) }
        for operation in request.failure { failure.append(try Operation(operation)) }
    }
}

extension EtcdTxnRequest {
    public init(_ request: TxnRequest) {
        self.init()
        compare = request.compares.map(EtcdCompare.init)
        success = request.success.map(EtcdRequestOp.init)
        failure = request.failure.map(EtcdRequestOp.init)
    }
}

extension Operation {
    init(_ operation: EtcdRequestOp) throws(EtcdError) {
        switch operation.request {
        case .requestRange(let request): self = .range(try RangeRequest(request))
        case .requestPut(let request): self = .put(PutRequest(request))
        case .requestDeleteRange(let request): self = .delete(DeleteRangeRequest(request))
        case .requestTxn(let request): self = .txn(try TxnRequest(request))
        case nil: throw .keyNotFound
        }
    }
}

extension EtcdRequestOp {
    init(_ operation: Operation) {
        self.init()
        switch operation {
        case .range(let request): requestRange = EtcdRangeRequest(request)
        case .put(let request): requestPut = EtcdPutRequest(request)
        case .delete(let request): requestDeleteRange = EtcdDeleteRangeRequest(request)
        case .txn(let request): requestTxn = EtcdTxnRequest(request)
        }
    }
}

extension Compare {
    /// Follows etcd: a value that does not match the target's kind counts as 0 or empty, an unknown target compares as
    /// equal, and an unknown result is true, except for the value of an absent key.
    init(_ compare: EtcdCompare) {
        let range = KeyRange(key: Bytes(compare.key), rangeEnd: Bytes(compare.rangeEnd))
        guard let target = Target(compare) else {
            let isTrue = [.equal, nil].contains(Result(compare.result))
            self.init(range, .version(-1), isTrue ? .greater : .less)
            return
        }
        guard let result = Result(compare.result) else {
            self.init(range, .version(compare.target == .value ? 0 : -1), .greater)
            return
        }
        self.init(range, target, result)
    }
}

extension Compare.Target {
    fileprivate init?(_ compare: EtcdCompare) {
        switch compare.target {
        case .version: self = .version(compare.version)
        case .create: self = .create(Revision(compare.createRevision))
        case .mod: self = .mod(Revision(compare.modRevision))
        case .value: self = .value(Bytes(compare.value))
        case .lease: self = .lease(LeaseID(compare.lease))
        case .UNRECOGNIZED: return nil
        }
    }
}

extension Compare.Result {
    fileprivate init?(_ result: EtcdCompare.CompareResult) {
        switch result {
        case .equal: self = .equal
        case .greater: self = .greater
        case .less: self = .less
        case .notEqual: self = .notEqual
        case .UNRECOGNIZED: return nil
        }
    }
}

extension EtcdCompare {
    init(_ compare: Compare) {
        self.init()
        key = compare.range.start.data
        rangeEnd = compare.range.rangeEnd.data
        switch compare.target {
        case .version(let version): (target, self.version) = (.version, version)
        case .create(let revision): (target, createRevision) = (.create, revision.rawValue)
        case .mod(let revision): (target, modRevision) = (.mod, revision.rawValue)
        case .value(let bytes): (target, value) = (.value, bytes.data)
        case .lease(let id): (target, lease) = (.lease, id.rawValue)
        }
        result =
            switch compare.result {
            case .equal: .equal
            case .greater: .greater
            case .less: .less
            case .notEqual: .notEqual
            }
    }
}
