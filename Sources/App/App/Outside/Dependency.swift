package import ApusPrimitives

/// A value that a test can replace with `faked`, such as the client of a mail server. The users in one process share it.
public struct Dependency<Value: Sendable>: Sendable {
    package let key: String
    fileprivate let make: @Sendable (AppContext) throws -> Value

    /// Declares a dependency.
    ///
    /// - Parameters:
    ///   - name: distinguishes it from other dependencies of the same type.
    ///   - make: is called at the first use. It must not connect, since `describe` and `contract` build the components too.
    public init(_ name: String, make: @escaping @Sendable (AppContext) throws -> Value) {
        key = "\(name): \(String(reflecting: Value.self))"
        self.make = make
    }
}

package struct DependencyValues: Sendable {
    /// The values with which a simulated process begins.
    @TaskLocal package static var fakes: [String: any Sendable] = [:]
    package let values: Locked<[String: any Sendable]>
    /// Replaces the transport of a first user that the values may outlive: a partition, or a component in a test.
    package var transport: (any PeerTransport)?
    var routing: ServiceClient?
    let methods: ServedMethods = ServedMethods()

    package init(_ values: [String: any Sendable] = fakes) { self.values = Locked(values) }
}

extension AppContext {
    /// Returns the fake of a dependency, or else its real value. It throws the error of creating that.
    public func dependency<Value>(_ dependency: Dependency<Value>) throws -> Value {
        let values: Locked<[String: any Sendable]> = environment.dependencies.values
        if let known = values.withLock({ $0[dependency.key] }), let value = known as? Value { return value }
        var process: ComponentEnvironment = environment
        process.transport = environment.dependencies.transport ?? environment.transport
        process.routing = environment.dependencies.routing ?? environment.routing
        process.runtime = { nil }
        process.partition = nil
        // It is created outside the lock, because it may use other dependencies. The first of two racing values wins.
        let made: Value = try dependency.make(AppContext(process))
        values.withLock { $0.merge([dependency.key: made]) { first, _ in first } }
        return try self.dependency(dependency)
    }
}

extension ComponentContext {
    /// Returns the fake of a dependency, or else its real value. It throws the error of creating that.
    public func dependency<Value>(_ dependency: Dependency<Value>) throws -> Value {
        try AppContext(environment).dependency(dependency)
    }

    /// The client for servers outside the application. For a URL that a user supplies, use `publicHTTP`.
    public var http: OutboundClient { AppContext(environment).http }

    /// The client for URLs that users supply, such as their webhooks. It connects only to public addresses.
    public var publicHTTP: OutboundClient { AppContext(environment).publicHTTP }
}
