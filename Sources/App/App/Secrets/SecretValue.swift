import ApusSecurity

/// The value of a `Secret`. Printing, logging, dumping and encoding it give only `<secret>`.
public struct SecretValue: Sendable, Equatable, Encodable, CustomStringConvertible, CustomReflectable {
    private let text: String

    /// Wraps a value that has another source, such as the signature of a request, to compare it or to keep it out of logs.
    public init(_ text: String) { self.text = text }

    /// Returns the value. Call it where the value is needed, and keep the result out of logs, errors and stored state.
    public func reveal() -> String { text }

    /// The text `<secret>`, and never the value.
    public var description: String { "<secret>" }
    /// A mirror without children, so that `dump` does not reveal the value.
    public var customMirror: Mirror { Mirror(self, children: []) }

    /// Encodes the text `<secret>`, and never the value.
    public func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    /// Compares in a time that depends only on the lengths.
    public static func == (left: SecretValue, right: SecretValue) -> Bool {
        Secrets.equal(Array(left.text.utf8), Array(right.text.utf8))
    }
}
