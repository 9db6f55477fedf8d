/// An error of a database operation.
public struct SQLError: Error, Sendable, CustomStringConvertible {
    /// The kind of error, which is the same on every engine. The set may grow.
    public struct Code: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        public var description: String { rawValue }

        /// A row with this primary key, or these values of unique columns, already exists.
        public static let uniqueViolation = Code(rawValue: "uniqueViolation")
        public static let foreignKeyViolation = Code(rawValue: "foreignKeyViolation")
        package static let checkViolation = Code(rawValue: "checkViolation")
        package static let notNullViolation = Code(rawValue: "notNullViolation")
        /// Another constraint was violated, such as a trigger's `RAISE`.
        package static let constraintViolation = Code(rawValue: "constraintViolation")
        /// Another connection held a lock for longer than the busy timeout.
        public static let busy = Code(rawValue: "busy")
        /// The limit on waiting callers has been reached.
        public static let overloaded = Code(rawValue: "overloaded")
        /// Every attempt of the transaction ended in a serialization failure or a deadlock.
        public static let conflict = Code(rawValue: "conflict")
        /// The server cannot be reached, is starting or stopping, or has no free connection. Nothing was committed.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The server ended the statement: `statement_timeout`, or an administrator. Nothing was committed.
        public static let interrupted = Code(rawValue: "interrupted")
        /// The connection was lost during the commit, and the outcome could not be determined afterwards. Retry only
        /// idempotent work, or check first.
        public static let outcomeUnknown = Code(rawValue: "outcomeUnknown")
        /// The user of the connection lacks a privilege.
        package static let permissionDenied = Code(rawValue: "permissionDenied")
        /// A write inside `read`, or a file that may not be written.
        public static let readOnly = Code(rawValue: "readOnly")
        public static let corrupt = Code(rawValue: "corrupt")
        package static let notADatabase = Code(rawValue: "notADatabase")
        /// The disk, or the database's own limit, is full.
        public static let full = Code(rawValue: "full")
        package static let ioError = Code(rawValue: "ioError")
        public static let cannotOpen = Code(rawValue: "cannotOpen")
        public static let closed = Code(rawValue: "closed")
        /// The statement does not parse, or names a table or column that does not exist.
        package static let invalidStatement = Code(rawValue: "invalidStatement")
        /// The value cannot be stored alike on every engine: NaN, text with U+0000, or an integer outside `Int64`, also as the
        /// result of an expression.
        public static let invalidValue = Code(rawValue: "invalidValue")
        /// A value or a statement over the engine's size limit.
        package static let tooBig = Code(rawValue: "tooBig")
        /// The rows of a query exceed the database's `maxResultBytes`. An `App` responds with 422.
        public static let resultTooLarge = Code(rawValue: "resultTooLarge")
        /// A column's value does not have the requested type.
        public static let typeMismatch = Code(rawValue: "typeMismatch")
        /// The result has no column of this name.
        package static let noSuchColumn = Code(rawValue: "noSuchColumn")
        /// The cursor of a page is damaged, or belongs to another query. An `App` responds with 400.
        package static let invalidCursor = Code(rawValue: "invalidCursor")
        /// An earlier statement of this transaction failed, so it can only roll back.
        package static let transactionFailed = Code(rawValue: "transactionFailed")
        /// The database has a breaking migration that this program lacks: it was last used by a newer one.
        public static let unknownMigration = Code(rawValue: "unknownMigration")
        /// The migrations are not in the order in which they were applied, or two have the same name.
        package static let migrationOrder = Code(rawValue: "migrationOrder")
        /// A migration changes the schema by other statements than those that were applied under its name.
        public static let editedMigration = Code(rawValue: "editedMigration")
        /// A call that breaks a rule of this module; the message says which.
        public static let misuse = Code(rawValue: "misuse")
        public static let unknown = Code(rawValue: "unknown")
    }

    /// Whether and when the caller may retry.
    public enum Retry: Sendable, Hashable {
        /// The same call will fail again; after `outcomeUnknown` it may take effect twice.
        case never
        /// The failure is transient: run the whole transaction again.
        case soon
        /// Retry only after an operator or a clean-up has removed the cause.
        case afterRepair
    }

    public var code: Code
    /// A readable description. It names constraints, tables and columns, but never values.
    public var message: String
    /// The statement with its placeholders, without its values.
    public var sql: String?
    public var cause: (any Error)?
    /// Whether the statement is at fault, although `code` usually blames its values, as for a division by zero.
    package var isProgramError: Bool = false
    /// Whether the login has failed for a wrong or missing password.
    package var isPasswordRejected: Bool = false

    public init(_ code: Code, _ message: String, sql: String? = nil, cause: (any Error)? = nil) {
        self.code = code
        self.message = message
        self.sql = sql
        self.cause = cause
    }

    package static let usedTooLate = SQLError(.misuse, "the connection was used after its transaction ended")

    public var retry: Retry {
        switch code {
        case .busy, .overloaded, .conflict, .unavailable, .interrupted: .soon
        case .full, .ioError, .cannotOpen, .readOnly, .permissionDenied, .corrupt, .notADatabase: .afterRepair
        default: .never
        }
    }

    /// Whether a statement or its values are at fault, and not the database: the transaction was rolled back, and others may succeed.
    package var isAboutStatement: Bool { retry == .never && code != .outcomeUnknown && code != .closed }

    public var description: String {
        let statement = sql.map { " in: \($0)" } ?? ""
        return "\(code): \(message)\(statement)"
    }
}
