import ApusPlacement
import ApusPrimitives
import ApusResilience
import Synchronization

extension ServiceClient {
    /// Calls a declared method with streams: `sending` and `receiving` run side by side, and the call is over when `receiving` returns.
    /// Where a side does not stream, it has one value.
    ///
    /// The instance is chosen as for any call. A stream may last for days, so the policy of the service does not apply, and it is not
    /// repeated; by frames, an instance that cannot be reached is skipped.
    ///
    /// - Parameter wire: `.frames` or `.grpc`; the others have no streams.
    /// - Throws: the `Problem` that the service answered, 502 or 503 without an answer, and what the two throw.
    public func call<Input, Output, Result: Sendable>(
        _ method: RPCStreamingMethod<Input, Output>, of service: String, by wire: RPCWire = .frames,
        key: String? = nil, sending: @escaping @Sendable (RPCSender<Input>) async throws -> Void,
        receiving: (RPCValues<Output>) async throws -> Result
    ) async throws -> Result {
        if let token = tokenToForward {
            // The two closures may use other clients, which must not get the token.
            let outer = CallCredentials.current
            return try await CallCredentials.$current.withValue(.outgoing(token)) {
                try await self.call(method, of: service, by: wire, key: key) { sender in
                    try await CallCredentials.$current.withValue(outer) { try await sending(sender) }
                } receiving: { values in
                    try await CallCredentials.$current.withValue(outer) { try await receiving(values) }
                }
            }
        }
        let call = ClientCall(
            method.signature.name, of: service, isRepeatable: false, routing: ClientCall.Routing(key: key))
        if !isDirectoryRead.load(ordering: .relaxed) {
            try await waitForDirectory(toCall: service, timeout: callee(of: call).timeout)
        }
        if mayCallPartitions { _ = try await choosePartition(of: call, callee(of: call), timeout: nil) }
        var last: Problem?
        while let lease = try pick(for: call) {
            var outcome = EndpointTable.Outcome.ignored
            // How long a stream lasts says nothing about its instance, and it must not hold a breaker's probe meanwhile.
            endpoints.withLock { $0.record(lease, .ignored, at: time.now()) }
            defer { finish(lease, outcome) }
            do {
                return try await connections.with(wire, of: lease.instance) { connection in
                    try await connection.stream(method, sending, receiving)
                }
            } catch let failure as WireFailure {
                (outcome, last) = (failure.outcome, failure.problem)
            }
        }
        throw last ?? noInstance(of: service)
    }
}
