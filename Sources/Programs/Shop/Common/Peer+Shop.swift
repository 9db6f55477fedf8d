import ApusApp

extension Peer {
    /// Returns nil if the instance lacks the method, as one does that has not been restarted as a part of its site yet.
    func callIfPresent<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output? {
        do { return try await call(method, input) } catch let problem as Problem
            where [404, 501].contains(problem.status)
        { return nil }
    }
}
