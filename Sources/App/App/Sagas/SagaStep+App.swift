/// Steps that wait out failures. A permanent error, such as most `Problem`s with a 4xx status, compensates the saga immediately,
/// and so does an SQL statement of the step itself whose values are rejected. A programming error parks the saga. Any other
/// error is retried until the step's deadline.
extension SagaStep {
    /// The body of a step that writes to the component's database.
    public typealias Write = @Sendable (State, any SQLConnection) throws -> Void

    /// Returns a step that a peer handles.
    ///
    /// - Parameters:
    ///   - name: the name of the step, if the saga uses the method twice; the default is that of the method.
    ///   - retry: limits the attempts of the action; by default only `deadline` does. An outage of the peer costs no attempt.
    ///   - deadline: how long the action is retried, or may wait.
    ///   - input: must return the same value for the action and for the compensation.
    public static func call<Input>(
        _ peer: Peer, _ step: StepMethod<Input>, named name: String? = nil, retry: RetryPolicy? = nil,
        deadline: Duration = .seconds(3_600),
        input: @escaping @Sendable (State) -> Input
    ) -> SagaStep {
        let body: Body = calling(peer, step, input: input)
        return SagaStep(
            name ?? step.method.signature.name, retry: retry ?? untilDeadline, deadline: deadline,
            compensationRetry: untilDeadline, classify: rejectingValues, action: body, compensation: body
        ).readingState
    }

    /// Returns a try-confirm-cancel step that a peer handles. It is tried in its place, and confirmed after all steps have succeeded.
    ///
    /// `confirmName` names the confirm in the saga's status, by default `NAME/confirm`. The other parameters are those of `call`.
    public static func tcc<Input>(
        _ peer: Peer, _ method: TCCMethod<Input>, named name: String? = nil, confirmName: String? = nil,
        retry: RetryPolicy? = nil, deadline: Duration = .seconds(3_600),
        input: @escaping @Sendable (State) -> Input
    ) -> SagaStep {
        let body: Body = calling(peer, method.step, input: input)
        return tcc(
            name ?? method.step.method.signature.name, retry: retry ?? untilDeadline, deadline: deadline,
            endRetry: untilDeadline, classify: rejectingValues, confirmStep: confirmName, try: body, confirm: body,
            cancel: body
        ).readingState
    }

    /// Returns a step whose writes are committed together with the saga's progress, and so take effect once.
    public static func transaction(_ name: String, _ action: @escaping Write, undo: Write? = nil) -> SagaStep {
        func committing(_ write: @escaping Write) -> Body {
            let writes = SagaWrites<KeyedCall<State>>(timer: SQLBodyTimer()) { calls, sql in
                func run(_ indices: [Int]) throws -> [Bool] {
                    let bodies: [SQLBody] = indices.map { calls[$0].input }.map { state in { try write(state, $0) } }
                    do { try sql.run(all: bodies) } catch { throw showingReason(error) }
                    return indices.map { _ in true }
                }
                // A step whose writes failed is compensated too, so an undo needs a barrier.
                guard undo != nil else { return _ = try run(Array(calls.indices)) }
                for case .rejected(let error) in try sql.barrier(each: calls, run: run) { throw error }
            }
            return { state, context in
                let key: String? = KeyedSagaID.key(of: context.sagaID)
                context.atCommit(
                    writes, KeyedCall(branch: BranchCall(context), history: context.history, key: key, input: state))
            }
        }
        return task(name, committing(action), undo: undo.map(committing)).readingState
    }

    /// Returns a step that runs any code, and may change the state. Both closures must be idempotent; see `SagaStep`.
    ///
    /// - Parameter deadline: how long the action is retried. Each attempt has 10 s.
    public static func task(
        _ name: String, deadline: Duration = .seconds(3_600), _ action: @escaping Body, undo: Body? = nil
    ) -> SagaStep {
        let body: Body = { state, context in
            do { try await action(&state, context) } catch { throw showingReason(error) }
        }
        return SagaStep(
            name, retry: untilDeadline, deadline: deadline, compensationRetry: untilDeadline, classify: rejectingValues,
            action: body, compensation: undo)
    }

    private static var untilDeadline: RetryPolicy {
        RetryPolicy(maxAttempts: .max, baseDelay: .milliseconds(100), maxDelay: .seconds(5), jitter: .full)
    }

    private var readingState: SagaStep {
        var step: SagaStep = self
        step.onlyReadsState = true
        return step
    }

    private static func calling<Input>(
        _ peer: Peer, _ step: StepMethod<Input>, input: @escaping @Sendable (State) -> Input
    ) -> Body {
        peer.methods.require(step.method.signature.name, at: peer.name, for: peer.origin)
        return { state, context in
            var branch = BranchCall(context)
            // The sagas of two components can have the same ID.
            branch.transactionID = "\(peer.origin)/\(context.sagaID)"
            do {
                _ = try await peer.call(
                    step.method, .init(branch: branch, input: input(state), history: context.history))
            } catch let problem as Problem {
                throw SagaWait(problem) ?? problem
            }
        }
    }

    /// Gives the reason of a `SagaAbort` the form that `SagaOutcome` shows to users.
    private static func showingReason(_ error: any Error) -> any Error {
        guard let abort = error as? SagaAbort else { return error }
        return SagaAbort(Problem.conflict(abort.reason).description, isFinal: abort.isFinal ?? true)
    }

    /// Unlike a job or an event, a saga can respond to values that cannot be stored, as the handler of a `StepMethod` does.
    private static func rejectingValues(_ error: any Error) -> RetryDecision {
        (error as? SQLError)?.isAboutStatement == true ? .stop : .inBackground(error)
    }
}
