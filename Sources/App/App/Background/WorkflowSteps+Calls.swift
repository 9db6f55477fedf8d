import ApusSecurity

extension WorkflowSteps {
    /// Calls the action of a step that a peer serves. It takes effect once, and `undo` or `undoAll` compensates it.
    ///
    /// Nothing is undone unless the workflow's code asks for it. `startOver` forgets the calls that could be undone.
    ///
    /// - Parameter retry: as for any step; each attempt has 10 s.
    /// - Throws: `WorkflowError` if the peer rejects the action or the attempts are used up; `WorkflowCancellation`.
    public func call<Input>(_ peer: Peer, _ method: StepMethod<Input>, _ input: Input, retry: RetryPolicy? = nil)
        async throws
    {
        try await call(method.method.signature.name, retry: retry) { branch, history in
            var branch: BranchCall = branch
            // The runs of two components can have the same ID, and that of a child can be too long.
            branch.transactionID = "\(peer.origin)/\(Secrets.digest(branch.transactionID))"
            _ = try await peer.call(method.method, .init(branch: branch, input: input, history: history))
        }
    }

    /// Undoes the latest `call` of `method` that has not been undone yet, if there is one, in the way of `undoAll`.
    public func undo<Input>(_ method: StepMethod<Input>) async throws {
        try await undo(named: method.method.signature.name)
    }
}
