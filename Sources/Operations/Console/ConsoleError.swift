/// A failure to start or to query a console, described in one line for the operator.
package struct ConsoleError: Error, CustomStringConvertible {
    package let description: String
    /// Whether the console is unavailable or busy, so that a retry may succeed.
    package let isTemporary: Bool

    init(_ description: String, isTemporary: Bool = false) {
        (self.description, self.isTemporary) = (description, isTemporary)
    }
}
