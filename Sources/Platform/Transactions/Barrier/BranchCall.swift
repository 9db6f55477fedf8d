/// Which call of which transaction a participant has received: all that its barrier needs.
///
/// It is `Codable`, so that it can travel as a field of any request.
public struct BranchCall: Codable, Hashable, Sendable, CustomStringConvertible {
    /// The raw values are those of DTM.
    public enum Operation: String, Codable, CaseIterable, Sendable {
        case action, compensate
        case `try`, confirm, cancel

        /// The operation that must have taken effect before this one has anything to do; nil for `action` and `try`.
        var origin: Operation? {
            switch self {
            case .action, .try: nil
            case .compensate: .action
            case .confirm, .cancel: .try
            }
        }
    }

    /// For `transactionID` and for `branch`, in UTF-8: together they must fit an index entry of PostgreSQL.
    public static let maxIDBytes = 1_000

    /// The ID of the saga or the TCC.
    public var transactionID: String
    /// The name of the step or branch. A call that needs two SQL transactions in one database takes two names.
    public var branch: String
    public var operation: Operation
    /// As `SagaContext.fencingToken`; 0 if the caller has none. The barrier does not need it.
    public var fencingToken: Int64

    public init(_ operation: Operation, transactionID: String, branch: String, fencingToken: Int64 = 0) {
        self.transactionID = transactionID
        self.branch = branch
        self.operation = operation
        self.fencingToken = fencingToken
    }

    /// The call that a step or a branch makes with its `context`.
    public init(_ operation: Operation, _ context: SagaContext) {
        self.init(operation, transactionID: context.sagaID, branch: context.step, fencingToken: context.fencingToken)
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
