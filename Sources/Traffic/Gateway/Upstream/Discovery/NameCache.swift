import ApusPrimitives
import ApusRuntime
import CoreMetrics
import Logging
import NIOCore

/// Caches the IP addresses of the DNS names of a gateway's endpoints. All event loops share it.
///
/// Reading never blocks: it returns the cached addresses, and starts a background lookup if they are out of date.
/// Connection pools read their names at least once a second, so the addresses stay current even without requests.
final class NameCache: Sendable {
    /// The maximum number of addresses for one name. Further addresses are ignored.
    static let maxAddresses: Int = 1024
    /// The wait after a failed lookup, unless `dnsRefreshInterval` is shorter.
    private static let retryInterval: TimeAmount = .seconds(1)
    /// A name that no pool has read for this long is forgotten.
    private static let maxIdle: TimeAmount = .seconds(60)

    private struct Entry {
        /// The sorted result of the last successful lookup; nil during the first lookup, and empty if all have failed.
        var addresses: [IPAddress]?
        var error: String?
        /// When the last lookup ended; nil while a lookup is running.
        var resolvedAt: NIODeadline?
        var readAt: NIODeadline
    }

    private struct State {
        var entries: [String: Entry] = [:]
        var nextSweep: NIODeadline = .distantPast
    }

    private let state: Locked<State> = Locked(State())
    private let factory: any MetricsFactory
    private let logger: Logger

    init(factory: any MetricsFactory, logger: Logger) {
        self.factory = factory
        self.logger = logger
    }

    /// Returns the last known addresses. It is nil until the first lookup ends, and empty if every lookup failed.
    func addresses(of name: String, settings: GatewaySettings) -> [IPAddress]? {
        let now: NIODeadline = .now()
        let interval = TimeAmount(settings.dnsRefreshInterval)
        let (addresses, isDue): ([IPAddress]?, Bool) = state.withLock { state in
            if now >= state.nextSweep {
                state.entries = state.entries.filter { now - $0.value.readAt < Self.maxIdle }
                state.nextSweep = now + Self.maxIdle
            }
            var entry = state.entries[name] ?? Entry(resolvedAt: .distantPast, readAt: now)
            let maxAge = entry.error == nil ? interval : min(interval, Self.retryInterval)
            let isDue = entry.resolvedAt.map { entry.addresses == nil || now - $0 >= maxAge } ?? false
            if isDue { entry.resolvedAt = nil }
            entry.readAt = now
            state.entries[name] = entry
            return (entry.addresses, isDue)
        }
        if isDue { Task { [resolver = settings.resolver] in await self.resolve(name, by: resolver) } }
        return addresses
    }

    /// A status line for each DNS name, for the admin listener's `/traffic` page.
    var report: [String] {
        let now: NIODeadline = .now()
        let entries = state.withLock { $0.entries }.filter { now - $0.value.readAt < Self.maxIdle }
        return entries.sorted { $0.key < $1.key }.map { name, entry in
            "name \(name): \(entry.addresses.map(Self.text) ?? "resolving")"
                + (entry.error.map { " (the last lookup failed: \($0))" } ?? "")
        }
    }

    private func resolve(_ name: String, by resolver: NameResolver) async {
        var found: [IPAddress] = []
        var failure: String?
        do {
            // Name servers rotate the addresses. Sort them, so that a different order does not count as a change.
            found = Array(
                Set(try await resolver.addresses(name)).sorted { $0.bits < $1.bits }.prefix(Self.maxAddresses))
            if found.isEmpty { failure = "the name has no address" }
        } catch {
            failure = ErrorText.describe(error)
        }
        let old: Entry? = state.withLock { state in
            guard let old = state.entries[name] else { return nil }
            state.entries[name] = Entry(
                addresses: failure == nil ? found : old.addresses ?? [], error: failure, resolvedAt: .now(),
                readAt: old.readAt)
            return old
        }
        guard let old else { return }
        guard let failure else {
            guard old.addresses != found || old.error != nil else { return }
            return logger.info("name resolved", metadata: ["name": "\(name)", "addresses": "\(Self.text(found))"])
        }
        Counter(label: "apus_gateway_dns_failures_total", dimensions: [("name", name)], factory: factory).increment()
        guard old.error == nil else { return }
        logger.warning(
            "cannot resolve a name; retrying",
            metadata: ["name": "\(name)", "error": "\(failure)", "addresses": "\(Self.text(old.addresses ?? []))"])
    }

    private static func text(_ addresses: [IPAddress]) -> String {
        addresses.isEmpty ? "no address" : addresses.map(\.description).joined(separator: ", ")
    }
}
