/// An error that the operator can fix. Its description is one line that says how.
public struct AppError: Error, CustomStringConvertible {
    /// The message for the operator.
    public let description: String
    /// The underlying error, if there is one.
    public let cause: (any Error)?
    /// Whether a flag or variable has an invalid value. The program then exits with status 64 instead of 1.
    public private(set) var isInvalidSetting: Bool = false

    /// Creates an error whose `message` is one line that says what is wrong and how to fix it.
    public init(_ message: String, cause: (any Error)? = nil) {
        description = message
        self.cause = cause
    }

    /// Returns the error for an invalid flag or variable, which `message` should name.
    public static func invalid(_ message: String) -> AppError {
        var error = AppError(message)
        error.isInvalidSetting = true
        return error
    }
}
