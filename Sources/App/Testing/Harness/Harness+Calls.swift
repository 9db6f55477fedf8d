extension Harness {
    /// The attempts at an idempotent call whose component crashes.
    private static let maxAttempts: Int = 3

    func callExposed<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        guard let owner = processes.first(where: { $0.context.parts.exposed.handling(method.signature) != nil }) else {
            throw Problem.notFound("No component exposes \(method.signature.name).")
        }
        return try await call(method, input, at: owner.name, isPublic: true) { $0.exposed }
    }

    func callPeer<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
    {
        do {
            return try await call(method, input, at: component, isPublic: false) { [script] parts in
                script.record(method, input)
                return parts.methods + script.fakeServices
            }
        } catch var problem as Problem {
            if problem.status >= 500 { problem.failedService = problem.failedService ?? component }
            throw problem
        }
    }

    /// Runs a handler in the process of a component, with the timeout and the errors of a remote call.
    ///
    /// - Parameter isPublic: leaves the timeout and the errors to the public port.
    func send<Value: Sendable>(
        to component: String, isRepeatable: Bool, isPublic: Bool,
        _ handler: @escaping @Sendable (TestProcess) async throws -> Value
    ) async throws -> Value {
        // A deadline on the machine's clock still cancels the call, but would count as expired on the manual one.
        let inherited = Deadline.current.flatMap { $0.expires >= TestClock.origin ? $0 : nil }
        for attempt in 1...(isRepeatable ? Self.maxAttempts : 1) {
            let process = try runningProcess(of: component, isFirstAttempt: attempt == 1)
            do {
                if isPublic { return try await process.lifetime.run { try await handler(process) } }
                return try await Deadline.$current.withValue(inherited) {
                    try await Deadline.within(process.context.hostSettings.requestTimeout, on: clock.timeouts) {
                        try await process.lifetime.run { try await handler(process) }
                    }
                }
            } catch {
                try Task.checkCancellation()
                guard error is ProcessLifetime.KilledError else {
                    throw isPublic ? error : Problem.sent(for: error, logger: logger)
                }
            }
        }
        throw Problem.badGateway("The connection to the service failed.")
    }

    private func runningProcess(of component: String, isFirstAttempt: Bool) throws -> TestProcess {
        let first = try process(of: component)
        // A crash may have replaced it since the lookup.
        let process = try first.isAlive ? first : process(of: component)
        if process.isAlive { return process }
        var problem = Problem.unavailable(
            "No instance of \(component) is known: it is stopped.", policy: "discovery", retryAfter: .seconds(1))
        problem.isBeforeWork = isFirstAttempt
        problem.wasNotSent = isFirstAttempt
        throw problem
    }

    private func call<Input, Output>(
        _ method: RPCMethod<Input, Output>, _ input: Input, at component: String, isPublic: Bool,
        among services: @escaping @Sendable (ComponentContext.Parts) -> [RPCService]
    ) async throws -> Output {
        try await send(to: component, isRepeatable: method.effect(of: input) != .other, isPublic: isPublic) {
            [self] process in
            guard let service = services(process.context.parts).handling(method.signature) else {
                throw Problem(status: 501, detail: "\(component) has no method \(method.signature.name).")
            }
            let output = try await service.call(method, input)
            if let victim = script.takeCrash(after: method, input) { try await restart(victim) }
            return output
        }
    }
}

extension [RPCService] {
    /// Returns the last service that has the method, so that a fake overrides the handlers before it.
    fileprivate func handling(_ method: RPCSignature) -> RPCService? {
        last { $0.signatures.contains { $0.name == method.name } }
    }
}
