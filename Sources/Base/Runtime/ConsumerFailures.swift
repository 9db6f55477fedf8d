import ApusPrimitives

/// Collects the reasons why the message consumers of a host cannot start, for its `/readyz`.
///
/// It is a task-local value because consumers usually run inside other services, where the host cannot see them.
package final class ConsumerFailures: Sendable {
    private struct State {
        var reasons: [String: String] = [:]
        var started: Set<String> = []
    }

    @TaskLocal package static var current: ConsumerFailures?

    private let state: Locked<State> = Locked(State())

    package init() {}

    package var reasons: [String] { state.withLock { $0.reasons.values.sorted() } }

    /// Records a failure. A transient one is ignored once the consumer has started, because an outage of the broker would
    /// otherwise take all instances out of their load balancer together.
    package func record(_ error: any Error, of consumer: String, isTransient: Bool) {
        state.withLock { state in
            if isTransient, state.started.contains(consumer) { return }
            state.reasons[consumer] = "\(consumer) cannot start: \(ErrorText.describe(error))"
        }
    }

    package func markStarted(_ consumer: String) {
        state.withLock { state in
            state.reasons[consumer] = nil
            state.started.insert(consumer)
        }
    }

    package func markStopped(_ consumer: String) {
        state.withLock { $0.reasons[consumer] = nil }
    }
}
