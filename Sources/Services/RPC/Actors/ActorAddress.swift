import ApusText

/// Names a distributed actor wherever it runs, and whether it runs or not.
public struct ActorAddress: Hashable, Codable, Sendable, CustomStringConvertible {
    /// The name under which its hosts register.
    public let service: String
    /// Its type with the module: "Shop.Cart".
    public let type: String
    /// Tells it from the others of its type: a customer's ID, or the name of the only one.
    public let key: String

    public var description: String { "\(service)/\(type)/\(key)" }

    /// Its place on the hash ring. Keys that are equal as strings have the same bytes here.
    var routingKey: String { "\(type)/\(key)".nfc }
}
