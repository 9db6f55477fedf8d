import ApusPrimitives

/// Runs tasks with limited concurrency, and returns when all have ended, like Go's `errgroup.Group` with a limit.
///
/// ```swift
/// try await withWaitGroup(atMost: 4) { group in
///     for page in pages {
///         try await group.go { try await fetch(page) }
///     }
/// }
/// ```
///
/// The first error, of a task or of `body`, cancels the other tasks; it is thrown when all have ended.
///
/// - Parameter limit: the maximum number of concurrent tasks, 1 or more; nil for no limit.
/// - Throws: the first error, which can be a `CancellationError` if the caller was cancelled.
public func withWaitGroup<Value>(
    atMost limit: Int? = nil, _ body: (inout WaitGroupScope) async throws -> Value
) async throws -> Value {
    let failure = Locked<(any Error)?>(nil)
    do {
        return try await withThrowingDiscardingTaskGroup { group in
            var scope = WaitGroupScope(
                group: group, semaphore: limit.map { Semaphore(permits: $0) }, failure: failure)
            return try await body(&scope)
        }
    } catch {
        // After a task has failed, `go` throws `CancellationError`, which must not hide the original error.
        throw failure.withLock { $0 } ?? error
    }
}

/// The handle with which the body of `withWaitGroup` starts tasks.
public struct WaitGroupScope {
    var group: ThrowingDiscardingTaskGroup<any Error>
    let semaphore: Semaphore?
    let failure: Locked<(any Error)?>

    /// Starts a task, after waiting for a free slot if the group has a limit.
    ///
    /// - Throws: `CancellationError`, without starting `task`, if a task has failed or the caller was cancelled.
    public mutating func go(_ task: sending @escaping @isolated(any) () async throws -> Void) async throws {
        try await semaphore?.acquire()
        let (permits, failure) = (semaphore, failure)
        let isStarted = group.addTaskUnlessCancelled {
            defer { permits?.release() }
            do {
                try await task()
            } catch {
                failure.withLock { $0 = $0 ?? error }
                throw error
            }
        }
        guard isStarted else {
            semaphore?.release()
            throw CancellationError()
        }
    }
}
