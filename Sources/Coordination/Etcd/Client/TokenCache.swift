import ApusChannels
import ApusPrimitives

/// Caches the user's auth token for all calls, and renews it when the control plane no longer accepts it.
final class TokenCache: Sendable {
    private struct State {
        var token: String?
        /// The number of completed fetches, including those that found authentication disabled.
        var generation = 0
    }

    private let state = Locked(State())
    private let renewalLock = Semaphore(permits: 1)

    /// The token to send (nil if none is needed), and the generation to pass to `renew` if it is rejected.
    var current: (token: String?, generation: Int) { state.withLock { ($0.token, $0.generation) } }

    /// Fetches a token, unless another call has done so since `generation`.
    ///
    /// - Parameter fetch: returns nil if authentication is disabled.
    func renew(since generation: Int, _ fetch: @Sendable () async throws -> String?) async throws {
        try await renewalLock.withPermit {
            guard self.current.generation == generation else { return }
            let token = try await fetch()
            self.state.withLock { state in
                state.token = token
                state.generation += 1
            }
        }
    }
}
