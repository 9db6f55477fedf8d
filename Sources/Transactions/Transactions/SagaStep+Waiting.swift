import ApusPrimitives
import ApusResilience
public import Foundation

/// An external message to one saga, such as an approval. `SagaCoordinator.send` sends it; `SagaStep.wait` receives it.
public struct SagaSignal<Payload: Codable & Sendable>: Sendable {
    /// The name of the signal, and of the step that waits for it.
    public let name: String

    public init(_ name: String) {
        self.name = name
    }
}

extension SagaStep {
    /// Returns a step that waits for `duration`, even across restarts or if the clock is set back. A saga that is only
    /// waiting uses no memory.
    public static func sleep(_ name: String, for duration: Duration) -> SagaStep {
        timer(name) { _, waiting in waiting.since + duration.milliseconds }
    }

    /// Returns a durable timer that ends at the date that `date` computes from the state.
    public static func sleep(_ name: String, until date: @escaping @Sendable (State) -> Date) -> SagaStep {
        timer(name) { state, waiting in
            let milliseconds = (date(state).timeIntervalSince1970 * 1000).rounded(.up)
            return (milliseconds > 0 ? Int64(min(milliseconds, 1e15)) : 0) + waiting.lead
        }
    }

    /// Waits for a signal, which may also be sent before the saga gets here. The waiting saga occupies no task.
    ///
    /// - Parameters:
    ///   - timeout: counted from the start of this step; nil waits forever. A signal that comes after the timeout is
    ///     still accepted if no coordinator has noticed the timeout yet.
    ///   - receive: puts the payload into the state. If it throws, the saga is compensated.
    ///   - onTimeout: runs instead when no signal came; nil compensates the saga.
    public static func wait<Payload>(
        for signal: SagaSignal<Payload>, timeout: Duration?,
        receive: @escaping @Sendable (inout State, Payload) throws -> Void,
        onTimeout: (@Sendable (inout State) throws -> Void)? = nil
    ) -> SagaStep {
        var step: SagaStep = waiting(signal.name, as: .signal) { state, waiting in
            if let json = waiting.signal, !json.isEmpty {
                let payload: Payload
                do {
                    payload = try SagaState.decode(json)
                } catch {
                    throw SagaState.Unreadable(message: "\(SagaState.unreadableSignal(signal.name)) \(error)")
                }
                return try receive(&state, payload)
            }
            let end = timeout.map { waiting.since + $0.milliseconds } ?? .max
            // The wait has timed out if `end` has passed, or if an earlier attempt of this step has already recorded
            // the timeout by storing an empty signal.
            let hasTimedOut: Bool = waiting.signal?.isEmpty == true || waiting.now >= end
            guard hasTimedOut else { throw pause("waiting for the signal", until: end, waiting) }
            guard let onTimeout else { throw SagaAbort("the signal did not come in time") }
            try onTimeout(&state)
        }
        step.checkSignal = { _ = try SagaState.decode($0) as Payload }
        step.signalType = Payload.self
        return step
    }

    private static func timer(_ name: String, end: @escaping @Sendable (State, SagaContext.Waiting) -> Int64)
        -> SagaStep
    {
        waiting(name, as: .timer) { state, waiting in
            let end = end(state, waiting)
            if waiting.now < end {
                throw pause("waiting for the timer", until: nextCheck(before: end, waiting), waiting)
            }
        }
    }

    /// Returns when the timer should next wake up, which is normally `end`.
    ///
    /// If the system clock was set back, a timer for a fixed date is delayed by the same amount, `waiting.lead`. The
    /// clock may be corrected at any time, which cancels the delay. To notice a correction, the timer wakes every
    /// minute from its original due time (`end - waiting.lead`) until `end`.
    private static func nextCheck(before end: Int64, _ waiting: SagaContext.Waiting) -> Int64 {
        min(end, max(end - waiting.lead, waiting.now + recheckMilliseconds))
    }

    private static var recheckMilliseconds: Int64 { 60_000 }

    /// One year. A longer wait is split into several.
    private static var maxWaitMilliseconds: Int64 { 365 * 86_400_000 }

    private static func pause(_ reason: String, until end: Int64, _ waiting: SagaContext.Waiting) -> SagaWait {
        SagaWait(reason, pause: .milliseconds(min(end - max(waiting.now, 0), maxWaitMilliseconds)))
    }

    /// Returns a step that waits for a timer or a signal. `body` throws `SagaWait` to keep waiting, and returns once
    /// the wait is over.
    ///
    /// If `body` exceeds the step's timeout, the attempt fails with a `ResilienceError` and is retried.
    private static func waiting(
        _ name: String, as role: SagaStepRole,
        _ body: @escaping @Sendable (inout State, SagaContext.Waiting) throws -> Void
    ) -> SagaStep {
        var step = SagaStep(
            name, retry: .untilCompensated, classify: { $0 is ResilienceError ? .retry : .stop },
            action: { try body(&$0, $1.waiting) })
        step.role = role
        return step
    }
}
