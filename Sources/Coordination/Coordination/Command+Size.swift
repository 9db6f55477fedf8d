package import ApusKV
import ApusPrimitives

extension Command {
    /// - Throws: `.invalidRequest` if its keys and values have more than `limit` bytes.
    package func checkSize(limit: Int) throws(CoordinationError) {
        let size: Int = contentBytes
        guard size > limit else { return }
        throw CoordinationError(.invalidRequest, "the request has \(size) bytes, the limit is \(limit)")
    }

    var contentBytes: Int {
        switch self {
        case .put(let request): request.contentBytes
        case .delete(let request): request.range.contentBytes
        case .txn(let request): request.contentBytes
        case .compact, .grant, .revoke: 0
        }
    }
}

extension TxnRequest {
    fileprivate var contentBytes: Int {
        compares.reduce(0) { $0 + $1.contentBytes } + (success + failure).reduce(0) { $0 + $1.contentBytes }
    }
}

extension Operation {
    fileprivate var contentBytes: Int {
        switch self {
        case .range(let request): request.range.contentBytes
        case .put(let request): request.contentBytes
        case .delete(let request): request.range.contentBytes
        case .txn(let nested): nested.contentBytes
        }
    }
}

extension Compare {
    fileprivate var contentBytes: Int {
        if case .value(let value) = target { range.contentBytes + value.count } else { range.contentBytes }
    }
}

extension PutRequest {
    fileprivate var contentBytes: Int { key.count + value.count }
}

extension KeyRange {
    fileprivate var contentBytes: Int { start.count + rangeEnd.count }
}
