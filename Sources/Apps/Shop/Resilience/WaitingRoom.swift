import ApusApp

/// Lets a rush of buyers wait for their turn, in the order of their arrival, where load shedding would refuse them.
///
/// Only requests that write wait here: reads, and the steps of orders that were accepted, pass by.
struct WaitingRoom: Sendable {
    /// The most requests that the gateway, and each service that an order passes, hold at a time.
    static let maxRequests = 6_000
    /// The requests that run concurrently; enough to fill the batches of the databases.
    static let maxRunning = 512
    /// The wait is well within a request's deadline, so that nobody is left in doubt by it.
    static let standard = ResiliencePolicy.Configuration(
        bulkhead: Bulkhead.Configuration(maxConcurrent: maxRunning, maxWaiting: 4_096, maxWait: .seconds(4)))

    let policy: ResiliencePolicy

    /// - Throws: `Problem` 503 when the room is full or the wait too long, or what `body` throws.
    func admit<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        do {
            return try await policy.run { _ in try await body() }
        } catch let refusal as ResilienceError {
            throw Problem(refusal: refusal, of: policy) ?? refusal
        }
    }
}
