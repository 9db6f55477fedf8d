public import Distributed

/// A type of distributed actor that an `ActorHost` serves, with its factory.
public struct ActorKind: Sendable {
    let name: String
    /// The prefix that the mangled names of all methods of the actor type share.
    private let prefix: String
    let make: @Sendable (String) async throws -> any DistributedActor

    /// - Parameters:
    ///   - type: must not be private or local to a function, because other processes cannot name such a type.
    ///   - make: creates the actor when a service instance gets its first call for `key`. It should load the state.
    public init<Actor: DistributedActor>(
        _ type: Actor.Type, make: @escaping @Sendable (_ key: String) async throws -> Actor
    ) where Actor.ActorSystem == ServiceActorSystem {
        name = String(reflecting: type)
        let mangled = _mangledTypeName(type) ?? "$"
        precondition(!mangled.contains("$"), "the distributed actor \(type) must not be private or local")
        prefix = "$s" + mangled
        self.make = { try await make($0) }
    }

    /// Returns whether the mangled name `target` names a method of this actor type. Without this check, Swift's runtime
    /// would let a remote caller run another type's method on the actor.
    func hasMethod(_ target: String) -> Bool {
        guard target.utf8.starts(with: prefix.utf8) else { return false }
        // An actor type nested in this one has the same prefix, so also compare the type in the demangled name.
        let owner = RemoteCallTarget(target).description.split(separator: ".").dropLast().last
        return owner == nil || owner == name.split(separator: ".").last
    }
}
