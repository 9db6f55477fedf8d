import ApusApp

extension Peer {
    /// Returns nil if the instance lacks the method, as one that has not been upgraded or reconfigured yet does.
    func callIfPresent<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output? {
        do { return try await call(method, input) } catch let problem as Problem
            where [404, 501].contains(problem.status)
        { return nil }
    }
}
