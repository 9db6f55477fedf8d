/// The reason why a command failed or a server cannot start, in one line for the operator.
struct CommandError: Error, Equatable, CustomStringConvertible {
    let description: String
    /// Whether the flags are at fault.
    let isUsage: Bool

    init(_ description: String, isUsage: Bool = false) {
        self.description = description
        self.isUsage = isUsage
    }
}
