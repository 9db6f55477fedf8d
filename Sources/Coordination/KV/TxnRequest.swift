/// Runs `success` if all compares hold, and `failure` otherwise. The operations apply atomically, at one revision.
public struct TxnRequest: Hashable, Sendable {
    public var compares: [Compare]
    public var success: [Operation]
    public var failure: [Operation]

    public init(compares: [Compare] = [], success: [Operation] = [], failure: [Operation] = []) {
        self.compares = compares
        self.success = success
        self.failure = failure
    }

    /// Whether no operation in either branch, at any depth, can change a key.
    package var isReadOnly: Bool {
        (success + failure).allSatisfy { operation in
            switch operation {
            case .range: true
            case .put, .delete: false
            case .txn(let nested): nested.isReadOnly
            }
        }
    }
}

public enum Operation: Hashable, Sendable {
    case range(RangeRequest)
    case put(PutRequest)
    case delete(DeleteRangeRequest)
    /// A nested transaction. Its compares see the store as it was before the outermost transaction.
    case txn(TxnRequest)
}

public struct TxnResponse: Hashable, Sendable {
    public var revision: Revision
    /// Whether all compares held.
    public var succeeded: Bool
    /// One for each operation of the branch that ran.
    public var responses: [OperationResponse]

    public init(revision: Revision, succeeded: Bool, responses: [OperationResponse]) {
        self.revision = revision
        self.succeeded = succeeded
        self.responses = responses
    }
}

public enum OperationResponse: Hashable, Sendable {
    case range(RangeResponse)
    case put(PutResponse)
    case delete(DeleteRangeResponse)
    case txn(TxnResponse)
}
