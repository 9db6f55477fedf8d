/// Identifies a call that a participant has received: its transaction, branch and operation.
///
/// It is `Codable`, so that it can travel as a field of any request.
public struct BranchCall: Codable, Hashable, Sendable, CustomStringConvertible {
    /// The maximum UTF-8 length of `transactionID` and of `branch`, so that both fit into a PostgreSQL index entry.
    package static let maxIDBytes = 1_000

    /// The ID of the saga or the try-confirm-cancel transaction.
    public var transactionID: String
    /// The name of the step or branch. `barrier` uses this name and `transactionID` to detect duplicate calls. If a
    /// handler calls `barrier` for two separate pieces of work, use a different name for each piece.
    public var branch: String
    public var operation: SagaOperation
    /// The caller's `SagaContext.fencingToken`, or 0 if there is none. `SQLConnection.barrier` ignores this value.
    public var fencingToken: Int64

    public init(_ operation: SagaOperation, transactionID: String, branch: String, fencingToken: Int64 = 0) {
        self.transactionID = transactionID
        self.branch = branch
        self.operation = operation
        self.fencingToken = fencingToken
    }

    /// Takes the saga's ID, the step's name, the operation and the fencing token from the context of a running step.
    public init(_ context: SagaContext) {
        self.init(
            context.operation, transactionID: context.sagaID, branch: context.step, fencingToken: context.fencingToken)
    }

    public var description: String { "\(operation.rawValue) of \(transactionID)/\(branch)" }

    /// - Throws: `invalidCall` for an ID that is empty, longer than `maxIDBytes` or contains U+0000.
    public func validate() throws(BarrierError) {
        for (name, id) in [("transaction ID", transactionID), ("branch", branch)] {
            guard (1...Self.maxIDBytes).contains(id.utf8.count), !id.utf8.contains(0) else {
                throw BarrierError(
                    .invalidCall,
                    "the \(name) must be 1 to \(Self.maxIDBytes) bytes without U+0000; it has \(id.utf8.count)")
            }
        }
    }
}

extension SagaOperation {
    /// The operation's name as sent to other services, and as stored in the table that detects duplicate calls.
    /// The names follow the protocol of DTM, an open-source distributed transaction manager.
    package var wireName: String { self == .compensation ? "compensate" : rawValue }

    package init?(wireName: String) {
        guard let operation = Self.allCases.first(where: { $0.wireName == wireName }) else { return nil }
        self = operation
    }

    /// Whether this operation begins a step's work, rather than confirming or undoing it.
    package var isFirst: Bool { origin == nil }
    package var undoes: Bool { self == .compensation || self == .cancel }

    /// The operation that this one undoes or confirms; nil for `action` and `try`.
    var origin: SagaOperation? {
        switch self {
        case .action, .try: nil
        case .compensation: .action
        case .confirm, .cancel: .try
        }
    }
}
