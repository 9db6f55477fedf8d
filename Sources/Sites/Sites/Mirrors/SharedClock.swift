import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import ApusSiteHealth
import Foundation

/// A clock that all sites agree on: the wall clock of the site that is furthest ahead. Each site computes it from the
/// clock offsets that probes measure. During a network partition, a site uses the last known offsets, so its changes
/// are still ordered correctly despite clock skew.
struct SharedClock: Sendable {
    /// One moment on both the shared clock and this machine's clock, in microseconds since 1970.
    struct Reading: Sendable {
        let shared: Int64
        /// This machine's own wall clock, without the correction that `shared` has.
        let machine = Int64(Date().timeIntervalSince1970 * 1e6)

        init(lead: Int64) { shared = machine &+ lead }
    }

    /// Another site's clock counts as equal to this machine's if they differ by at most this many microseconds.
    private static let tolerance: UInt64 = 1_000_000

    private let key: Bytes
    /// The clock offsets last saved under `key`, by site name; nil until loaded. They are the fallback for sites with
    /// no current measurement. An offset is how many microseconds the site's clock is ahead of this machine's.
    private var stored: [String: Int64]?

    init(site: String) { key = Bytes("apus/sites/clocks/\(site)") }

    /// Returns the offset to add to this machine's clock so that it agrees with the other sites, in microseconds.
    mutating func lead(_ network: SiteNetwork, _ store: any CoordinationStore) async throws -> Int64 {
        if stored == nil {
            let found = try await Deadline.within(StorePrefixCache.timeout) { [key] in try await store.get(key) }
            stored = found.flatMap { ConfigLayout.decode($0.value) } ?? [:]
        }
        var offsets: [String: Int64] = [:]
        for site in network.view.sites where site.name != network.local {
            let offset = site.clockOffset.map { $0.nanoseconds / 1000 } ?? stored?[site.name] ?? 0
            offsets[site.name] = offset.magnitude > Self.tolerance ? offset : 0
        }
        // Write the offsets to the store only if one of them has changed noticeably.
        if offsets.contains(where: { ($0.value &- (stored?[$0.key] ?? 0)).magnitude > Self.tolerance }) {
            let value = try ConfigLayout.encode(offsets)
            _ = try await Deadline.within(StorePrefixCache.timeout) { [key] in try await store.put(key, value) }
            stored = offsets
        }
        return network.settings.clockError.nanoseconds / 1000 &+ max(0, offsets.values.max() ?? 0)
    }
}
