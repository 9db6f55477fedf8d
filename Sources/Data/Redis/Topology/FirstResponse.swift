import ApusPrimitives
import ApusResilience

/// Returns the first response, asking the next candidate as soon as one fails or has not responded for 250 ms.
///
/// - Throws: a permanent error if there was one, and otherwise the first error.
func firstResponse<Response: Sendable>(
    among candidates: [RedisEndpoint], _ ask: @escaping @Sendable (RedisEndpoint) async throws -> Response
) async throws -> Response {
    try await withThrowingTaskGroup(of: Response?.self) { group in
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
                if let response = try await group.next() ?? nil { return response }
            } catch {
                if failure == nil || (error as? RedisError)?.retry == .never { failure = error }
            }
        } while !group.isEmpty || !waiting.isEmpty
        throw failure ?? CancellationError()
    }
}
