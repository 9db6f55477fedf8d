public import ApusChannels
public import ApusPrimitives

extension Deadline {
    /// Runs `body` with `Deadline.current` set to this deadline. If `Deadline.current` is already earlier, it is kept.
    ///
    /// When the deadline passes, `body` and its child tasks are cancelled. `run` still waits for `body` to end, even if
    /// `body` ignores cancellation. Anything that `body` returns or throws after the deadline is replaced by the
    /// deadline error, with the thrown error as its `cause`. `body` starts immediately on the caller's thread, or not
    /// at all if the deadline has already passed.
    ///
    /// - Throws: `ResilienceError` with the code `.deadlineExceeded`, or the error of `body`.
    @inlinable
    public func run<Value: Sendable>(
        on time: TimeSource = .continuous, _ body: @Sendable () async throws -> Value
    ) async throws -> Value {
        try await run(on: time, from: time.now(), body)
    }

    /// Runs `body` with a deadline that is `limit` from now, as `run(on:_:)` does.
    ///
    /// - Throws: `ResilienceError` with the code `.deadlineExceeded`, or the error of `body`.
    @inlinable
    public static func within<Value: Sendable>(
        _ limit: Duration, on time: TimeSource = .continuous, _ body: @Sendable () async throws -> Value
    ) async throws -> Value {
        let start = time.now()
        return try await Deadline(after: limit, from: start).run(on: time, from: start, body)
    }

    /// Runs `body` under this deadline, like `run(on:_:)`. `start` is the current time, passed in to save a clock read.
    @inlinable @inline(__always)
    package func run<Value: Sendable>(
        on time: TimeSource, from start: MonotonicTime, _ body: @Sendable () async throws -> Value
    ) async throws -> Value {
        let (deadline, isEnforced) = try narrowed(at: start)
        let value: Value
        do {
            if isEnforced {
                // An outer deadline is at least as early as this deadline, and its timer will cancel the current task.
                // There is no need to start another timer and task for `body`.
                value = try await body()
            } else {
                value = try await deadline.keep(on: time, body)
            }
        } catch {
            try deadline.check(at: time.now(), cause: error)
            throw error
        }
        try deadline.check(at: time.now())
        return value
    }

    /// Runs `body` under this deadline. Unlike `run(on:_:)`, it stays in the current task, which is cheaper.
    ///
    /// This method sets no timer, so the caller must arrange to cancel the task when this deadline passes. It also
    /// overwrites `Deadline.current`, so the caller must ensure that `Deadline.current` is not an earlier deadline.
    @inlinable
    package func runInCurrentTask<Value>(on time: TimeSource, _ body: () async throws -> Value) async throws -> Value {
        try check(at: time.now())
        let enforcer = DeadlineEnforcer()
        enforcer.begin()
        defer { enforcer.end() }
        let value: Value
        do {
            value = try await Self.$current.withValue(Deadline(expires: expires, by: enforcer)) { try await body() }
        } catch {
            try check(at: time.now(), cause: error)
            throw error
        }
        try check(at: time.now())
        return value
    }

    /// Returns the earlier of this deadline and `Deadline.current`. `isEnforced` is true if an existing timer will
    /// already cancel this task at that time, so that the caller needs no timer of its own.
    ///
    /// - Throws: the deadline's error if it has passed.
    @usableFromInline
    func narrowed(at now: MonotonicTime) throws -> (deadline: Deadline, isEnforced: Bool) {
        var (deadline, isEnforced) = (Deadline(expires: expires), false)
        if let current = Self.current, current <= self {
            deadline = Deadline(expires: current.expires)
            isEnforced = current.isEnforcedHere
        }
        try deadline.check(at: now)
        return (deadline, isEnforced)
    }

    @usableFromInline
    func check(at now: MonotonicTime, cause: (any Error)? = nil) throws {
        if hasPassed(at: now) { throw error(at: now, cause: cause) }
    }

    /// Whether the current task is the one that this deadline's timer cancels directly. It is false in a task that has
    /// only inherited the deadline from its parent.
    var isEnforcedHere: Bool { enforcer?.isCurrentTask ?? false }

    /// Runs `body` and cancels it when this deadline passes.
    ///
    /// The body gets its own task, because the deadline must not cancel the caller. The task starts immediately on this
    /// thread, so a body that never suspends costs neither a thread hop nor a timer.
    @inlinable @inline(never)
    func keep<Value: Sendable>(on time: TimeSource, _ body: @Sendable () async throws -> Value) async throws -> Value {
        try await withoutActuallyEscaping(body) { body in
            let enforcer = DeadlineEnforcer()
            let work = Self.$current.withValue(Deadline(expires: expires, by: enforcer)) {
                Task.startImmediately {
                    enforcer.begin()
                    defer { enforcer.end() }
                    return try await body()
                }
            }
            if enforcer.hasEnded { return try await work.value }
            enforcer.setAlarm(at: expires, on: time) { work.cancel() }
            defer { enforcer.cancelAlarm() }
            return try await withTaskCancellationHandler {
                try await work.value
            } onCancel: {
                work.cancel()
            }
        }
    }
}
