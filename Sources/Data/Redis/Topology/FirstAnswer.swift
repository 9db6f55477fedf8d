import ApusPrimitives
import ApusResilience

/// Asks one candidate after the other, the next as soon as one has failed or has been silent for a quarter of a second.
///
/// - Throws: the error of the first that failed, or of one that a retry would not cure.
func firstAnswer<Answer: Sendable>(
    among candidates: [RedisEndpoint], _ ask: @escaping @Sendable (RedisEndpoint) async throws -> Answer
) async throws -> Answer {
    try await withThrowingTaskGroup(of: Answer?.self) { group in
        var waiting = candidates[...]
        var failure: (any Error)?
        defer { group.cancelAll() }
        repeat {
            if let candidate = waiting.popFirst() {
                group.addTask { try await ask(candidate) }
                if !waiting.isEmpty {
                    group.addTask {
                        try await TimeSource.continuous.sleep(for: .milliseconds(250))
                        return nil
                    }
                }
            }
            do {
                if let answer = try await group.next() ?? nil { return answer }
            } catch {
                if failure == nil || (error as? RedisError)?.retry == .never { failure = error }
            }
        } while !group.isEmpty || !waiting.isEmpty
        throw failure ?? CancellationError()
    }
}
