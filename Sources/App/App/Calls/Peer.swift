public import ApusCoordination
import ApusPrimitives

/// A component as other components call it, in the same process or in another.
public struct Peer: Sendable {
    /// The name of the called component.
    public let name: String
    /// The name of the calling component.
    let origin: String
    let transport: (any PeerTransport)?
    let methods: ServedMethods
    private let routing: ServiceClient?
    private let key: PartitionKey?
    private let isInPartition: Bool

    package init(_ name: String, key: PartitionKey?, from environment: ComponentEnvironment) {
        self.name = name
        self.key = key
        origin = environment.instance.component
        transport = environment.transport
        methods = environment.dependencies.methods
        routing = environment.routing
        isInPartition = environment.partition != nil
    }

    /// Calls a method, with the current deadline, trace and `Caller`. Safe and idempotent methods are retried.
    ///
    /// - Throws: the `Problem` of the handler; 503 if no instance is available, 502 if the connection failed, 504 after the
    ///   deadline, which is 10 s at most.
    public func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        guard let key else { return try await send(method, input) }
        // Without a key here, the callee finds it in the outgoing token, or rejects the call.
        return try await call(method, input, by: (try? key.value(for: input)).map(PartitionRoute.key))
    }

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, by route: PartitionRoute?) async throws
        -> Output
    {
        try await PartitionRoute.$current.withValue(route) {
            try await KeyScope.$isNested.withValue(isInPartition) { try await send(method, input) }
        }
    }

    private func send<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        guard let transport else { throw AppError("\(origin) calls \(name) in `build`, before anything runs") }
        do {
            if let world = Simulation.world as? any SimulatedEngines {
                return try await world.calling(with: input) { try await transport.call(method, input, at: name) }
            }
            return try await transport.call(method, input, at: name)
        } catch {
            throw classifying(error, of: method.signature)
        }
    }

    /// Marks the call of a method that the peer lacks in this very program as a programming error. Any other 501 may
    /// come from an older version, which a rolling deploy will replace.
    private func classifying(_ error: any Error, of method: RPCSignature) -> any Error {
        guard let problem = error as? Problem, problem.status == 501, methods.lacks(method.name, at: name) else {
            return error
        }
        return problem.classified(as: .programError)
    }

    /// Calls a method that has no input.
    public func call<Output>(_ method: RPCMethod<NoContent, Output>) async throws -> Output {
        try await call(method, NoContent())
    }

    /// Calls a method at one partition, or at any instance of a component without partitions. It throws as `call(_:_:)`.
    public func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at route: PartitionRoute)
        async throws -> Output
    {
        guard let routing else { return try await send(method, input) }
        return try await KeyScope.$isNested.withValue(isInPartition) {
            do { return try await routing.call(method, input, of: name, at: route) } catch {
                throw classifying(error, of: method.signature)
            }
        }
    }

    /// Calls a method at all partitions concurrently, or at one instance of a component without partitions.
    ///
    /// - Returns: at least one response, and whether that of a partition is missing after `timeout`.
    /// - Throws: the error of a call, if none has succeeded.
    public func callEach<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, timeout: Duration)
        async throws -> (responses: [Output], isPartial: Bool)
    {
        let (numbers, isComplete) = partitions
        guard let routing, !numbers.isEmpty else { return ([try await call(method, input)], false) }
        let responses: [Output] = try await KeyScope.$isNested.withValue(isInPartition) {
            do {
                return try await routing.callEach(method, input, of: name, partitions: numbers, timeout: timeout)
            } catch {
                throw classifying(error, of: method.signature)
            }
        }
        return (responses, responses.count < numbers.count || !isComplete)
    }

    /// The instances that take calls; none in `App.test`.
    public var instances: [ServiceInstance] { routing?.directory.instances(of: name) ?? [] }

    /// The partitions that run, in ascending order, and whether they have all keys.
    public var partitions: (numbers: [Int], isComplete: Bool) { routing?.directory.partitions(of: name) ?? ([], false) }
}

package protocol PeerTransport: Sendable {
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
}

extension ServiceClient: PeerTransport {
    package func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String)
        async throws -> Output
    {
        try await call(method, input, of: component, by: .frames)
    }
}

extension ComponentContext {
    /// Returns a client for another component of the application. At a start, sagas and jobs wait up to 5 s for it.
    public func peer(_ component: any Component.Type) -> Peer {
        declare { $0.requiredPeers.append(component.name) }
        return optionalPeer(component)
    }

    /// Is like `peer`, for a component that sagas and jobs do not wait for.
    public func optionalPeer(_ component: any Component.Type) -> Peer {
        declare { $0.peers.append(component.name) }
        return Peer(component.name, key: component.partitionKey, from: environment)
    }
}
