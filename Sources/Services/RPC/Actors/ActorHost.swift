import ApusChannels
import ApusCoordination
import ApusPrimitives
import ApusResilience
import Distributed
import Foundation
import Logging
public import ServiceLifecycle

/// Hosts distributed actors. Each is created at its first call. It is dropped when it is idle, or when another service
/// instance becomes responsible for it.
///
///     let actors = ActorHost(system, instance: id, kinds: [ActorKind(Cart.self) { _ in Cart(actorSystem: system) }])
///     let host = ServiceHost("carts", id: id, store: store, services: [actors], rpc: [actors.rpc])
public final class ActorHost: Service {
    public struct Settings: Sendable {
        /// The maximum number of active actors. A call that would activate one more is rejected with 503.
        public var maxActors = 100_000
        /// How long an actor may be idle. It is dropped after one to two times this duration.
        public var maxIdle = Duration.seconds(900)

        public init() {}
    }

    private struct Activation {
        let actor = Signal<any DistributedActor>()
        var calls = 0
        /// Set by each periodic `dropIdle` sweep, and cleared when a call ends. If it is still set at the next sweep
        /// and no call is running, the actor is dropped.
        var isIdle = false
        /// Set when the actor has moved to another instance. New calls are rejected, and the actor is dropped as soon
        /// as its running calls have ended.
        var isRetired = false
    }

    /// The maximum length of an actor's key, in UTF-8 bytes.
    package static let maxKeyBytes = 1024

    private let system: ServiceActorSystem
    private let instance: String
    private let kinds: [String: ActorKind]
    private let settings: Settings
    private let activations = Locked<[ActorAddress: Activation]>([:])

    /// - Parameter instance: the `id` of the `ServiceHost`.
    public init(_ system: ServiceActorSystem, instance: String, kinds: [ActorKind], settings: Settings = Settings()) {
        (self.system, self.instance, self.settings) = (system, instance, settings)
        self.kinds = Dictionary(kinds.map { ($0.name, $0) }) { first, _ in first }
    }

    /// The RPC service that receives the actors' calls. Pass it to a `ServiceHost` that has `HostSettings.rpcPort` set.
    public var rpc: RPCService {
        RPCService(ActorCall.method.signature.service) { $0.on(ActorCall.method) { try await self.handle($0) } }
            .internalOnly
    }

    /// The number of active actors on this instance.
    public var count: Int { activations.withLock { $0.count } }

    /// Drops actors that have moved or are idle, until graceful shutdown or cancellation.
    public func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            await withDiscardingTaskGroup { group in
                group.addTask { [self] in
                    while (try? await system.client.time.sleep(for: settings.maxIdle)) != nil { dropIdle() }
                }
                for await _ in system.client.directory.changes() {
                    for address in activations.withLock({ Array($0.keys) }) where !owns(address) { retire(address) }
                }
            }
        }
    }

    private func owns(_ address: ActorAddress) -> Bool { system.owner(of: address)?.id == instance }

    /// Removes an actor if `isDue` returns true for it. The actor's `deinit` runs outside the lock.
    private func drop(_ address: ActorAddress, if isDue: (Activation) -> Bool) {
        _ = activations.withLock { $0[address].map(isDue) == true ? $0.removeValue(forKey: address) : nil }
    }

    private func retire(_ address: ActorAddress) {
        activations.withLock { $0[address]?.isRetired = true }
        drop(address) { $0.isRetired && $0.calls == 0 }
    }

    private func dropIdle() {
        for address in activations.withLock({ Array($0.keys) }) {
            drop(address) { $0.isIdle && $0.calls == 0 }
            activations.withLock { $0[address]?.isIdle = true }
        }
    }

    // MARK: Calls

    private func handle(_ call: ActorCall) async throws -> ActorCall.Reply {
        let (address, kind) = (call.address, try kind(for: call))
        let (signal, isFirst) = try enter(address)
        defer { leave(address, signal) }
        // Register the actor first, and check ownership second. Otherwise ownership could move in between, and the
        // background loop that retires moved actors would miss this one.
        guard owns(address) else {
            let problem = Self.rejection("\(address) does not live on \(instance).", policy: "actor-placement")
            retire(address)
            if isFirst { signal.fail(problem) }
            throw problem
        }
        do {
            // Run without the caller's identity, because the actor and any task that it starts serve later callers too.
            if isFirst {
                // Other callers wait for this activation, so it does not count against the first one's share.
                try await CallerShares.$caller.withValue(nil) {
                    try await Caller.anonymously { try await activate(address, kind, signal) }
                }
            }
            return ActorCall.Reply(value: try await execute(call, on: try await signal.value))
        } catch let problem as Problem where problem.headers[ServiceResponse.unprocessedHeader] != nil {
            throw problem
        } catch {
            try Task.checkCancellation()
            return try reply(throwing: error, of: address)
        }
    }

    private func kind(for call: ActorCall) throws -> ActorKind {
        guard call.address.key.utf8.count <= Self.maxKeyBytes else {
            throw Problem.unprocessable("The key exceeds \(Self.maxKeyBytes) bytes.", field: "key")
        }
        guard let kind = kinds[call.address.type], call.target.utf8.count <= 4096, kind.hasMethod(call.target) else {
            throw Self.unknown(call)
        }
        return kind
    }

    private func enter(_ address: ActorAddress) throws -> (Signal<any DistributedActor>, isFirst: Bool) {
        try activations.withLock { all in
            let known = all[address]
            guard known?.isRetired != true else {
                throw Self.rejection("\(address) is moving.", policy: "actor-placement")
            }
            guard known != nil || all.count < settings.maxActors else {
                throw Self.rejection("\(instance) has reached its limit of \(all.count) actors.", policy: "max-actors")
            }
            var activation = known ?? Activation()
            activation.calls += 1
            all[address] = activation
            return (activation.actor, known == nil)
        }
    }

    private func leave(_ address: ActorAddress, _ signal: Signal<any DistributedActor>) {
        activations.withLock { all in
            guard all[address]?.actor === signal else { return }
            all[address]?.calls -= 1
            all[address]?.isIdle = false
        }
        drop(address) { $0.isRetired && $0.calls == 0 }
    }

    private func activate(
        _ address: ActorAddress, _ kind: ActorKind, _ signal: Signal<any DistributedActor>
    ) async throws {
        do {
            signal.send(
                try await ServiceActorSystem.$activating.withValue(address) { try await kind.make(address.key) })
        } catch {
            drop(address) { $0.actor === signal }
            // Other calls that wait for this actor have not run yet, so reject them with an error that allows a retry.
            signal.fail(Self.rejection("\(address) could not be activated.", policy: "actor-activation"))
            throw error
        }
    }

    private func execute(_ call: ActorCall, on actor: some DistributedActor) async throws -> Data {
        var invocation = ActorInvocation(arguments: call.arguments[...], system: system)
        let outcome = ActorOutcome()
        do {
            try await system.executeDistributedTarget(
                on: actor, target: RemoteCallTarget(call.target), invocationDecoder: &invocation, handler: outcome)
            return try outcome.result.withLock { $0 }.get()
        } catch is ExecuteDistributedTargetError {
            throw Self.unknown(call)
        }
    }

    /// Wraps an actor's error in a successful response, so that the instance's circuit breaker does not count it.
    private func reply(throwing error: any Error, of address: ActorAddress) throws -> ActorCall.Reply {
        let name = String(reflecting: type(of: error))
        if let problem = error as? Problem {
            return ActorCall.Reply(value: try ExactJSON.encode(WholeProblem(problem)), errorType: WholeProblem.typeName)
        }
        if system.errors[name] != nil, let known = error as? any Encodable {
            return ActorCall.Reply(value: try ExactJSON.encode(known), errorType: name)
        }
        system.client.logger.error(
            "an actor failed", metadata: ["actor": "\(address)", "error": "\(ErrorText.describe(error))"])
        return try reply(throwing: Problem.internalError(), of: address)
    }

    private static func unknown(_ call: ActorCall) -> Problem {
        Problem(
            status: 501, detail: "Unknown actor method \(call.target.prefix(200)) of \(call.address.type.prefix(200)).")
    }

    private static func rejection(_ detail: String, policy: String) -> Problem {
        var problem = Problem.unavailable(detail, policy: policy)
        problem.headers[ServiceResponse.unprocessedHeader] = "1"
        return problem
    }
}
