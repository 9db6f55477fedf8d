/// Polls `condition` until it holds.
///
/// The limit is for what never comes: on a busy machine a test may have to wait long for its turn.
///
/// - Throws: `NeverHeld` when it does not hold within `limit`, or what the condition throws.
public func eventually(
    within limit: Duration = .seconds(60), _ condition: () async throws -> Bool
) async throws {
    let start = ContinuousClock.now
    while case let before = ContinuousClock.now, try await !condition() {
        let now = ContinuousClock.now
        guard now < start + limit else { throw NeverHeld(limit: limit) }
        // An expensive poll, such as a request or a command, would take a core from the work that it waits for.
        let backoff = min((now - before - .milliseconds(2)) * 4, (now - start) / 10, .milliseconds(500))
        // Even a cheap poll adds up during a long wait.
        let interval = min((now - start) / 50, .milliseconds(20))
        try await Task.sleep(for: max(backoff, interval, .milliseconds(2)))
    }
}

/// A condition that a test waited for did not come.
public struct NeverHeld: Error, CustomStringConvertible {
    let limit: Duration

    public var description: String { "the condition did not hold within \(limit)" }
}
