import ApusText

/// Identifies a distributed actor, wherever it runs and whether or not it is active.
public struct ActorAddress: Hashable, Codable, Sendable, CustomStringConvertible {
    /// The service name under which the actor's hosts register.
    public let service: String
    /// The actor's type with its module, such as "Shop.Cart".
    public let type: String
    /// The key that tells actors of the same type apart. It can be a customer's ID or the name of a singleton.
    public let key: String

    public var description: String { "\(service)/\(type)/\(key)" }

    /// The key that is hashed to choose the actor's host. It is in Unicode NFC, so equal strings hash alike.
    var routingKey: String { "\(type)/\(key)".nfc }
}
