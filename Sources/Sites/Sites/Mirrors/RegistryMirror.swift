import ApusConsistency
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience

/// Exchanges the lists of service instances between sites. Copies are stored under `SiteMirror.instancePrefix(of:)`.
struct RegistryMirror: Sendable {
    let exchange: FeedExchange
    private let network: SiteNetwork
    private let store: any CoordinationStore

    init(network: SiteNetwork, store: any CoordinationStore) {
        (self.network, self.store) = (network, store)
        exchange = FeedExchange(EndpointMethods.registry, network: network)
    }

    /// The progress of copying the other sites' service instances to this site.
    var progress: ReplicationProgress { ReplicationProgress(store: "registry", peers: exchange.peers) }

    func run() async {
        await withDiscardingTaskGroup { group in
            for site in network.otherSites { group.addTask { await follow(site) } }
            var own = StorePrefixCache(ServiceInstance.keyPrefix)
            await network.repeatingWhileActive("reading the registry") {
                let hasChanges = try await exchange.reading { try await own.refresh(from: store) }
                if hasChanges { exchange.publish(own.entries.mapValues(\.value)) }
            }
        }
    }

    private func follow(_ site: String) async {
        var cache = StorePrefixCache(SiteMirror.instancePrefix(of: site))
        var settled: ChangeFeed.Cursor?
        await network.repeatingWhileActive("replicating the registry of \(site)") {
            // Read the store before fetching. Then, if another local process stores newer data during the fetch, the
            // conditional `write` below fails instead of overwriting that data.
            if try await cache.refresh(from: store) { settled = nil }
            let fetched = try await exchange.fetch(from: site)
            if settled != fetched.cursor {
                guard try await write(fetched.table, over: cache) else { return }
                settled = fetched.cursor
            }
            exchange.noteApplied(site, asked: fetched.asked)
        }
    }

    /// Writes the differences between `table` and `cache` to the store. Returns false if a concurrent write interferes.
    private func write(_ table: [Bytes: Bytes], over cache: StorePrefixCache) async throws -> Bool {
        var rest = Set(table.keys).union(cache.entries.keys).filter { table[$0] != cache.entries[$0]?.value }
            .sorted()[...]
        while !rest.isEmpty {
            let keys = rest.prefix(StorePrefixCache.batch(of: rest.lazy.map { table[$0]?.count ?? 0 }))
            rest = rest.dropFirst(keys.count)
            let request = TxnRequest(
                compares: keys.map(cache.unchanged), success: keys.map { cache.write($0, table[$0]) })
            guard try await Deadline.within(StorePrefixCache.timeout, { try await store.txn(request) }).succeeded else {
                return false
            }
        }
        return true
    }
}
