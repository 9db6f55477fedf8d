public import ApusCoordination
import ApusPrimitives
public import ApusSecurity
public import ServiceLifecycle

/// Fetches the signing keys ahead of time, so that an idle process can take a partition over while their issuer is down.
public final class StandbyKeys: Sendable {
    /// Shorter than the time for which `PublishedKeys` waits.
    private static let timeout: Duration = .seconds(2)
    private static let refreshInterval: Duration = .seconds(JSONWebKeySet.maxAgeSeconds) / 2

    private let fetch: @Sendable () async throws -> JSONWebKeySet
    /// The latest keys, unless `load` has returned them or newer ones.
    private let unused: Locked<JSONWebKeySet?> = Locked(nil)
    private let interval: Locked<Duration> = Locked(.seconds(1))

    /// Creates an empty cache. `fetch` requests the keys from their issuer, and is cancelled after two seconds.
    public init(fetch: @escaping @Sendable () async throws -> JSONWebKeySet) {
        self.fetch = fetch
    }

    /// Returns the current keys, or else the prefetched ones. Those are returned once, so that the verifier notices the outage.
    ///
    /// - Throws: the error of `fetch` or its timeout, if there are no prefetched keys.
    public func load() async throws -> JSONWebKeySet {
        let prefetched: JSONWebKeySet? = unused.withLock { $0.take() }
        do {
            return try await Deadline.within(Self.timeout) { try await self.fetch() }
        } catch {
            guard let prefetched else { throw error }
            return prefetched
        }
    }

    /// Ignores a failure, because the issuer may start later than this process.
    func prefetch() async {
        guard let keys = try? await Deadline.within(Self.timeout, { try await self.fetch() }), !keys.keys.isEmpty else {
            return
        }
        unused.withLock { $0 = keys }
        interval.withLock { $0 = Self.refreshInterval }
    }

    /// Returns the service that prefetches the keys while `directory` has an instance of the service `issuer`.
    public func service(issuer: String, directory: ServiceDirectory, logger: Logger) -> any Service {
        PeriodicWork(name: "prefetching signing keys", pause: { self.interval.withLock { $0 } }, logger: logger) {
            // Calls to an absent service would open its circuit breaker.
            if !directory.instances(of: issuer).isEmpty { await self.prefetch() }
        }
    }
}
