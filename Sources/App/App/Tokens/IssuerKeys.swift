import ApusPrimitives
import ApusSecurity
import ServiceLifecycle

/// The cached keys of one issuer of `App.login`.
struct IssuerKeys: Sendable {
    private struct State {
        var hasKeys: Bool = false
        /// Whether no token has asked for the next fetch, whose failure then needs no warning.
        var isPrefetching: Bool = false
    }

    private static let refreshInterval: Duration = .seconds(JSONWebKeySet.maxAgeSeconds) / 2

    let published: PublishedKeys
    private let state: Locked<State>

    init(of rules: LoginProvider.Issuer, in environment: ComponentEnvironment) {
        let state: Locked<State> = Locked(State())
        self.state = state
        published = PublishedKeys(time: environment.time) {
            let isPrefetch: Bool = state.withLock { exchange(&$0.isPrefetching, with: false) }
            do {
                let keys: JSONWebKeySet = try await rules.loadKeys(environment)
                state.withLock { $0.hasKeys = true }
                return keys
            } catch {
                let cause: String = Task.isCancelled ? "timed out" : ErrorText.describe(error)
                environment.logger.log(
                    level: isPrefetch ? .debug : .warning, "cannot load the keys of \(rules.names[0])",
                    metadata: ["error": "\(cause)"])
                throw error
            }
        }
    }

    /// Returns the service that keeps the keys of a component at hand. A process that has been idle can then take over a
    /// partition, or serve its first request, while that component is down.
    func prefetching(from component: String, in app: AppContext) -> any Service {
        let issuer = Peer(component, key: nil, from: app.environment)
        return PeriodicWork(
            name: "prefetching signing keys",
            pause: { state.withLock { $0.hasKeys } ? Self.refreshInterval : .seconds(1) }, logger: app.logger
        ) {
            // Calls to an absent component would open its circuit breaker.
            guard !issuer.instances.isEmpty else { return }
            state.withLock { $0.isPrefetching = true }
            published.preload()
        }
    }
}
