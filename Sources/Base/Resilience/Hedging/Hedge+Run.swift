public import ApusPrimitives

extension Locked where State == Hedge {
    /// Calls `body`. If the result is slow to come, starts extra calls concurrently, within the hedge's budget. `body`
    /// receives the number of the call, from 1.
    ///
    /// The first call that succeeds, or that throws an error for which `isFailure` is false, decides the result, and
    /// the other calls are cancelled. If all calls fail, the first failure is thrown. A failure does not start an extra
    /// call; use a retry for that. `run` waits for all of its calls to end, even if they ignore cancellation.
    ///
    /// No extra call starts once the task is cancelled, or if `Deadline.current` expires before that call is due.
    ///
    /// - Parameters:
    ///   - isFailure: returns true if the callee is at fault (a refused connection, a 5xx), and false for a 4xx.
    ///   - onExtraCall: receives the number of each extra call that starts, from 2.
    ///   - body: must be safe to run several times concurrently.
    public func run<Value: Sendable>(
        on time: TimeSource = .continuous, isFailure: @Sendable (any Error) -> Bool = { _ in true },
        onExtraCall: @Sendable (_ call: Int) -> Void = { _ in },
        _ body: @Sendable (_ call: Int) async throws -> Value
    ) async throws -> Value {
        let start = time.now()
        let delay = withLock { $0.begin() }
        guard let delay, Deadline.current.map({ start + delay < $0.expires }) ?? true else {
            let value = try await body(1)
            withLock { $0.recordFirstCall(time.now() - start) }
            return value
        }
        return try await withoutActuallyEscaping(body) { body in
            try await race(body, after: delay, from: start, on: time, isFailure, onExtraCall)
        }
    }

    private func race<Value: Sendable>(
        _ body: @escaping @Sendable (Int) async throws -> Value, after delay: Duration, from start: MonotonicTime,
        on time: TimeSource, _ isFailure: @Sendable (any Error) -> Bool, _ onExtraCall: @Sendable (Int) -> Void
    ) async throws -> Value {
        try await withThrowingTaskGroup(of: HedgeEvent<Value>.self) { group in
            func begin(_ call: Int) {
                group.addTask {
                    do { return .succeeded(call, try await body(call)) } catch { return .failed(error) }
                }
                guard withLock({ call <= $0.configuration.maxExtraCalls }) else { return }
                let due = start + delay * call
                if let deadline: Deadline = .current, deadline.expires <= due { return }
                group.addTask {
                    try? await time.sleep(until: due)
                    return .due
                }
            }
            var calls = 1
            var running = 1
            var failure: (any Error)?
            begin(1)
            while let event = try await group.next() {
                switch event {
                case .due:
                    guard running > 0, !Task.isCancelled, withLock({ $0.startExtraCall(calls) }) else { continue }
                    calls += 1
                    running += 1
                    onExtraCall(calls)
                    begin(calls)
                case .succeeded(let call, let value):
                    group.cancelAll()
                    withLock { $0.recordFirstCall(time.now() - start, wasOvertaken: call > 1) }
                    return value
                case .failed(let error):
                    running -= 1
                    let hasFailed = error is PolicyRejection || isFailure(error)
                    // Keep the first error, but replace a `PolicyRejection`, which only says that a call never started.
                    if failure == nil || failure is PolicyRejection { failure = error }
                    guard running > 0, hasFailed else { throw hasFailed ? failure ?? error : error }
                }
            }
            throw failure ?? CancellationError()
        }
    }
}

private enum HedgeEvent<Value: Sendable>: Sendable {
    case succeeded(Int, Value)
    case failed(any Error)
    case due
}
