/// A replacement for a `Dependency`, or for the handler of a method, whose values and errors are converted as usual.
public struct Fake: Sendable {
    var service: RPCService?
    var dependencies: [String: any Sendable] = [:]
    var mailResponder: TestMailServer.Responder?
}

extension RPCMethod {
    /// Returns a fake that runs `handler`.
    public func faked(_ handler: @escaping @Sendable (Input) async throws -> Output) -> Fake {
        Fake(service: RPCService(signature.service) { $0.on(self, handler) })
    }

    /// Returns a fake that always responds with `output`.
    public func returning(_ output: Output) -> Fake { faked { _ in output } }

    /// Returns a fake that always throws `problem`.
    public func failing(_ problem: Problem) -> Fake { faked { _ in throw problem } }
}

extension StepMethod {
    /// Returns a fake without a barrier, so each attempt runs `action` or `undo`. A 4xx `Problem` rejects the step.
    ///
    /// For a `TCCMethod`, they stand for its try and its cancel, and its confirm succeeds.
    public func faked(
        _ action: @escaping @Sendable (Input) async throws -> Void,
        undo: @escaping @Sendable (Input) async throws -> Void = { _ in }
    ) -> Fake {
        method.faked { call in
            if call.branch.operation.isFirst { try await action(call.input) }
            if call.branch.operation.undoes { try await undo(call.input) }
            return NoContent()
        }
    }

    /// Returns a fake whose action and compensation succeed.
    public func succeeding() -> Fake { faked { _ in } }

    /// Returns a fake whose action always throws `problem`, and whose compensation succeeds.
    public func failing(_ problem: Problem) -> Fake { faked { _ in throw problem } }
}
