/// Why a console could not start or could not be asked, in a line for the operator.
public struct ConsoleError: Error, CustomStringConvertible {
    public let description: String
    /// The console is away or busy: asking again may help.
    public let isTemporary: Bool

    init(_ description: String, isTemporary: Bool = false) {
        (self.description, self.isTemporary) = (description, isTemporary)
    }
}
