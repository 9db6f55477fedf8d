public import Distributed

/// A type of distributed actor that an `ActorHost` serves, and how one is made.
public struct ActorKind: Sendable {
    let name: String
    /// How the mangled names of its methods begin.
    private let prefix: String
    let make: @Sendable (String) async throws -> any DistributedActor

    /// - Parameters:
    ///   - type: not private and not inside a function: such a type has no name that another process knows.
    ///   - make: gets the key, at the first call on an instance: the place to load the actor's state.
    public init<Actor: DistributedActor>(
        _ type: Actor.Type, make: @escaping @Sendable (_ key: String) async throws -> Actor
    ) where Actor.ActorSystem == ServiceActorSystem {
        name = String(reflecting: type)
        let mangled = _mangledTypeName(type) ?? "$"
        precondition(!mangled.contains("$"), "the distributed actor \(type) must not be private or local")
        prefix = "$s" + mangled
        self.make = { try await make($0) }
    }

    /// Swift's runtime would run the method of any actor type on this one's memory.
    func hasMethod(_ target: String) -> Bool {
        guard target.utf8.starts(with: prefix.utf8) else { return false }
        // An actor type nested in this one has the same prefix; the readable name ends with type and method.
        let owner = RemoteCallTarget(target).description.split(separator: ".").dropLast().last
        return owner == nil || owner == name.split(separator: ".").last
    }
}
