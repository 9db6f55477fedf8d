import ApusPlacement
import ApusPrimitives
import ApusResilience
import Synchronization

extension ServiceClient {
    /// Calls a streaming method. `sending` and `receiving` run concurrently, and the call ends when `receiving`
    /// returns. If only one direction streams, the other carries one value.
    ///
    /// The service instance is chosen in the usual way. A stream may last for days, so the service's `ResiliencePolicy`
    /// does not apply and the call is not retried. With `.frames`, however, an unreachable instance is skipped for
    /// another one.
    ///
    /// - Parameter wire: `.frames` or `.grpc`; the other protocols cannot stream.
    /// - Throws: the service's `Problem`; `Problem` 502 or 503 if no instance responded; an error from either closure.
    public func call<Input, Output, Result: Sendable>(
        _ method: RPCStreamingMethod<Input, Output>, of service: String, by wire: RPCWire = .frames,
        key: String? = nil, sending: @escaping @Sendable (RPCSender<Input>) async throws -> Void,
        receiving: (RPCValues<Output>) async throws -> Result
    ) async throws -> Result {
        if let token = tokenToForward {
            // Set the forwarded token only for this call. `sending` and `receiving` get the previous credentials back,
            // so that calls which they make with other clients do not carry the token.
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
            // A half-open circuit breaker has only a few permits for trial calls, and a stream could hold one for days.
            // Recording `.ignored` releases this stream's permit now, without counting a success or a failure.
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
