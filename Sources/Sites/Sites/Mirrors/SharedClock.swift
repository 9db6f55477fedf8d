import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import ApusSiteHealth
import Foundation

/// The time of day of the site whose clock is furthest ahead. All sites can tell it from the offsets that probes measure, so it
/// orders changes that were made during a cut as they happened, however wrong each clock is.
struct SharedClock: Sendable {
    /// One moment on two clocks, in microseconds since 1970.
    struct Reading: Sendable {
        let shared: Int64
        /// The clock that the config center stamps with.
        let machine = Int64(Date().timeIntervalSince1970 * 1e6)

        /// Now.
        init(lead: Int64) { shared = machine &+ lead }
    }

    /// In microseconds. A smaller offset may be an error of the measurement, and counts as none; one that has moved by more is
    /// stored again.
    private static let tolerance: UInt64 = 1_000_000

    private let key: Bytes
    /// In microseconds, by site. They are stored for a restart during a cut.
    private var stored: [String: Int64]?

    init(site: String) { key = Bytes("apus/sites/clocks/\(site)") }

    /// How far it is ahead of the machine's clock, in microseconds.
    mutating func lead(_ network: SiteNetwork, _ store: any CoordinationStore) async throws -> Int64 {
        if stored == nil {
            let found = try await Deadline.within(StoreFolder.timeout) { [key] in try await store.get(key) }
            stored = found.flatMap { ConfigLayout.decode($0.value) } ?? [:]
        }
        var offsets: [String: Int64] = [:]
        for site in network.view.sites where site.name != network.local {
            let offset = site.clockOffset.map { $0.nanoseconds / 1000 } ?? stored?[site.name] ?? 0
            offsets[site.name] = offset.magnitude > Self.tolerance ? offset : 0
        }
        if offsets.contains(where: { ($0.value &- (stored?[$0.key] ?? 0)).magnitude > Self.tolerance }) {
            let value = try ConfigLayout.encode(offsets)
            _ = try await Deadline.within(StoreFolder.timeout) { [key] in try await store.put(key, value) }
            stored = offsets
        }
        return network.settings.clockError.nanoseconds / 1000 &+ max(0, offsets.values.max() ?? 0)
    }
}
