import ApusApp

/// An admission queue, which delays the requests of a traffic peak instead of shedding them. Buyers take turns.
///
/// Only writes wait here. Reads and the steps of accepted orders bypass it.
struct WaitingRoom: Sendable {
    /// The maximum number of concurrent requests in the gateway, and in each service on the path of an order.
    static let maxRequests = 6_000
    /// The requests that run concurrently; enough to fill the batches of the databases.
    static let maxRunning = 512
    /// The wait is well below a request's deadline, so that it does not cause timeouts with an unknown outcome.
    static let standard = ResiliencePolicy.Configuration(
        bulkhead: Bulkhead.Configuration(maxConcurrent: maxRunning, maxWaiting: 4_096, maxWait: .seconds(4)))

    let policy: ResiliencePolicy

    /// - Throws: `Problem` 503 when the room is full or the wait too long, or what `body` throws.
    func admit<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws -> Value {
        do {
            return try await policy.run { _ in try await body() }
        } catch let rejection as ResilienceError {
            throw Problem(rejection: rejection, of: policy) ?? rejection
        }
    }
}

extension WaitingRoom {
    /// Creates the room of a component, whose handlers must neither block nor hash passwords.
    init(in app: ComponentContext) {
        self.init(policy: app.policy("\(app.instance.component)-waiting-room", Self.standard))
        app.hostSettings.admitOrders()
        app.hostSettings.requestsOnEventLoop = true
    }
}
