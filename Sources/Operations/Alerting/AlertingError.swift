/// An error of the alert service.
package struct AlertingError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Machine-readable reason. Open: more may be added.
    package struct Code: RawRepresentable, Hashable, Sendable {
        package let rawValue: String

        package init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A file or a silence is invalid. For files, each line of the message begins with `file:line:`.
        package static let invalid = Code(rawValue: "invalid")
        package static let notFound = Code(rawValue: "not found")
        /// The directory cannot be read or written; a retry may succeed.
        package static let storage = Code(rawValue: "storage")
    }

    package let code: Code
    /// A human-readable message.
    package let description: String

    init(_ code: Code, _ description: String) {
        (self.code, self.description) = (code, description)
    }
}
