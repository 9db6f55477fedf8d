import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusResilience
import ApusSecurity
import Logging
import ServiceLifecycle

/// Fetches the signing keys ahead of time, so that an idle process can take a partition over while the auth service is down.
final class StandbyKeys: Sendable {
    /// Shorter than the time for which `PublishedKeys` waits.
    private static let timeout: Duration = .seconds(2)
    private static let refreshInterval: Duration = .seconds(JSONWebKeySet.maxAgeSeconds) / 2

    private let fetch: @Sendable () async throws -> JSONWebKeySet
    /// The latest keys, unless `load` has returned them or newer ones.
    private let unused: Locked<JSONWebKeySet?> = Locked(nil)
    private let interval: Locked<Duration> = Locked(.seconds(1))

    init(fetch: @escaping @Sendable () async throws -> JSONWebKeySet) {
        self.fetch = fetch
    }

    /// Returns the current keys, or else the prefetched ones. Those are returned once, so that the verifier notices the outage.
    func load() async throws -> JSONWebKeySet {
        let prefetched: JSONWebKeySet? = unused.withLock { $0.take() }
        do {
            return try await Deadline.within(Self.timeout) { try await self.fetch() }
        } catch {
            guard let prefetched else { throw error }
            return prefetched
        }
    }

    /// Ignores a failure, because the auth service may start later than this process.
    func prefetch() async {
        guard let keys = try? await Deadline.within(Self.timeout, { try await self.fetch() }), !keys.keys.isEmpty else {
            return
        }
        unused.withLock { $0 = keys }
        interval.withLock { $0 = Self.refreshInterval }
    }

    func service(directory: ServiceDirectory, logger: Logger) -> any Service {
        PeriodicWork(name: "prefetching signing keys", pause: { self.interval.withLock { $0 } }, logger: logger) {
            // Calls to an absent service would open its circuit breaker.
            if !directory.instances(of: ShopPart.auth.rawValue).isEmpty { await self.prefetch() }
        }
    }
}
