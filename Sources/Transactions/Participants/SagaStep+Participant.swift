public import ApusResilience
public import ApusTransactions

extension SagaStep {
    /// Stores the response to the action or the try in the state.
    public typealias ReplyHandler = @Sendable (inout State, ParticipantReply) throws -> Void

    /// A step whose action and compensation are calls of `participant`. It is compensated after a rejection too.
    ///
    /// - Parameters:
    ///   - deadline: an hour by default, because "still running" costs no attempt. With nil it is polled forever.
    ///   - request: builds the payload of each call. The compensation's must contain everything that the action's did.
    ///
    /// The other parameters are those of `init(_:retry:timeout:deadline:compensationRetry:classify:action:compensation:)`.
    public init<Request>(
        _ name: String, at participant: Participant<Request>, retry: RetryPolicy = .classic,
        timeout: Duration = .seconds(10), deadline: Duration? = .seconds(3_600),
        compensationRetry: RetryPolicy = .untilCompensated, request: @escaping @Sendable (State) -> Request,
        reply: ReplyHandler? = nil
    ) {
        self.init(
            name, retry: retry, timeout: timeout, deadline: deadline, compensationRetry: compensationRetry,
            classify: ParticipantError.classify, action: Self.calling(participant, request, reply),
            compensation: Self.calling(participant, request))
    }

    /// A branch of a TCC whose try, confirm and cancel are calls of `participant`.
    ///
    /// - Parameter request: as for a step.
    ///
    /// The other parameters are those of `tcc(_:retry:timeout:deadline:endRetry:classify:confirmStep:try:confirm:cancel:)`.
    public static func tcc<Request>(
        _ name: String, at participant: Participant<Request>, retry: RetryPolicy = .classic,
        timeout: Duration = .seconds(10), deadline: Duration = .seconds(30), endRetry: RetryPolicy = .untilCompensated,
        request: @escaping @Sendable (State) -> Request, reply: ReplyHandler? = nil
    ) -> SagaStep {
        tcc(
            name, retry: retry, timeout: timeout, deadline: deadline, endRetry: endRetry,
            classify: ParticipantError.classify, try: calling(participant, request, reply),
            confirm: calling(participant, request), cancel: calling(participant, request))
    }

    private static func calling<Request>(
        _ participant: Participant<Request>, _ request: @escaping @Sendable (State) -> Request,
        _ reply: ReplyHandler? = nil
    ) -> Body {
        { state, context in
            do {
                let response = try await participant.call(request(state), context)
                try reply?(&state, response)
            } catch let abort as SagaAbort {
                // `reply` threw this after the action took effect, so the step must be compensated.
                throw ParticipantError(.refused, abort.reason)
            } catch let error as ParticipantError where error.code == .invalidCall {
                // No call with this ID was ever sent, so there is nothing to undo.
                if [.action, .try].contains(context.operation) { throw error }
            }
        }
    }
}
