/// A setting or a document that cannot be used: a client, an issuer, a key set.
public struct SecurityError: Error, Hashable, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }
}
