/// The reason why a text is not a valid document. It quotes no values, so it can be logged.
package struct DocumentError: Error, CustomStringConvertible {
    package let message: String
    /// Counted from 1.
    package let line: Int?

    package var description: String { (line.map { "line \($0): " } ?? "") + message }

    static func invalid(_ message: String, line: Int? = nil) -> Self { Self(message: message, line: line) }
}
