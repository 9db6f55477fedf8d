import ApusPrimitives
import TestSupport

/// A call that runs beside the test, which fails instead of hanging if the call never ends.
struct WatchedCall<Value: Sendable>: Sendable {
    fileprivate let task: Task<Value, any Error>
    fileprivate let hasEnded: Locked<Bool>

    var isRunning: Bool { !hasEnded.withLock { $0 } }

    func cancel() { task.cancel() }

    /// - Throws: `NeverHeld` if the call does not end.
    func result() async throws -> Result<Value, any Error> {
        try await eventually(within: .seconds(30)) { !isRunning }
        return await task.result
    }

    @discardableResult func value() async throws -> Value { try await result().get() }
}

/// Starts a call, which has joined the database's queue when this returns.
func startCall<Value: Sendable>(_ call: @escaping @Sendable () async throws -> Value) -> WatchedCall<Value> {
    let hasEnded = Locked(false)
    let task = Task.immediate {
        defer { hasEnded.withLock { $0 = true } }
        return try await call()
    }
    return WatchedCall(task: task, hasEnded: hasEnded)
}
