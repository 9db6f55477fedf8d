import ApusConsistency
import ApusCoordination
import ApusPrimitives
import ApusResilience

/// Replicates the settings of selected applications between sites. For each key, the newest version wins.
///
/// This site keeps a full copy of every other site's settings. A periodic `round` compares the local store with those
/// copies, and stores any newer values. This also repairs a store that was emptied or restored from a backup.
struct SettingsMirror: Sendable {
    private struct State {
        var fetched: [String: FeedExchange.Fetched] = [:]
        var uncopied: [String] = []
        /// Whether the local store was unavailable at some point since the last merge. If so, it may have been restored
        /// from a backup, and the old values that came back must not be mistaken for new edits.
        var hasGap: Bool = false
    }

    private struct Work {
        var applications: [MirroredApplication]
        var clock: SharedClock
        /// For every other site, how far its change feed has been merged into the local store. It is nil after a failed
        /// merge, which makes the next merge compare all settings again.
        var settled: [String: ChangeFeed.Cursor]?
    }

    /// The maximum number of transactions per namespace in one merge. Remaining changes wait for the next merge.
    private static let maxTransactions = 256

    let exchange: FeedExchange
    private let site: String
    private let namespaces: [String]
    private let network: SiteNetwork
    private let store: any CoordinationStore
    private let state = Locked(State())

    init(_ namespaces: [String], site: String, network: SiteNetwork, store: any CoordinationStore) {
        (self.namespaces, self.site, self.network, self.store) = (namespaces, site, network, store)
        exchange = FeedExchange(EndpointMethods.settings, network: network)
    }

    var progress: ReplicationProgress {
        let keys = network.otherSites.isEmpty ? [] : state.withLock { $0.uncopied }
        return ReplicationProgress(
            store: "settings", peers: exchange.peers, uncopiedCount: keys.count,
            uncopied: Array(keys.prefix(ReplicationProgress.maxNamedKeys)))
    }

    var prefixes: [Bytes] { namespaces.map { Bytes(ConfigLayout.root) + MirroredApplication(namespace: $0).name } }

    func noteBrokenWatch() { state.withLock { $0.hasGap = true } }

    func run() async {
        await withDiscardingTaskGroup { group in
            for other in network.otherSites {
                group.addTask {
                    await network.repeatingWhileActive("fetching the settings of \(other)") {
                        let fetched = try await exchange.fetch(from: other)
                        state.withLock { $0.fetched[other] = fetched }
                    }
                }
            }
            var work = Work(applications: namespaces.map(MirroredApplication.init), clock: SharedClock(site: site))
            await network.repeatingWhileActive("merging settings", every: network.settings.interval / 2) {
                try await round(&work)
            }
        }
    }

    private func round(_ work: inout Work) async throws {
        if state.withLock({ Swift.exchange(&$0.hasGap, with: false) }) { work.settled = nil }
        let (fetched, before) = (state.withLock { $0.fetched }, work.settled)
        work.settled = nil
        var hasChanges = before != fetched.mapValues(\.cursor)
        try await exchange.reading {
            for index in work.applications.indices where try await work.applications[index].refresh(from: store) {
                hasChanges = true
            }
        }
        let lead = try await work.clock.lead(network, store)
        if hasChanges {
            let others = fetched.values.reduce(into: [Bytes: SharedSetting]()) { newest, copy in
                newest.merge(copy.table.compactMapValues { try? SharedSetting(decoding: $0) }) {
                    $1.version > $0.version ? $1 : $0
                }
            }
            var failure: (any Error)?
            for index in work.applications.indices {
                do {
                    try await settle(&work.applications[index], others: others, lead: lead, wasWatched: before != nil)
                } catch {
                    failure = error
                }
            }
            publish(work.applications, others: others)
            if let failure { throw failure }
        }
        work.settled = fetched.mapValues(\.cursor)
        for (other, copy) in fetched { exchange.noteApplied(other, asked: copy.asked) }
    }

    private func settle(
        _ application: inout MirroredApplication, others: [Bytes: SharedSetting], lead: Int64, wasWatched: Bool
    ) async throws {
        for _ in 0..<Self.maxTransactions {
            // Read the clock in each iteration, so that an edit made during this loop does not get an old timestamp.
            let now = SharedClock.Reading(lead: lead)
            guard let request = try application.next(site: site, others: others, at: now, wasWatched: wasWatched) else {
                return
            }
            _ = try await Deadline.within(StorePrefixCache.timeout) { try await store.txn(request) }
            _ = try await application.refresh(from: store)
        }
        throw CoordinationError(
            .overloaded, "the settings in \(application.name) have too many changes for one iteration")
    }

    private func publish(_ applications: [MirroredApplication], others: [Bytes: SharedSetting]) {
        let all = applications.reduce(into: [Bytes: SharedSetting]()) { $0.merge($1.settings) { first, _ in first } }
        exchange.publish(all.mapValues(\.encoded))
        let uncopied = all.filter { key, setting in
            setting.version.site == site && others[key].map { $0.version < setting.version } ?? true
        }
        let keys = uncopied.sorted { $0.value.version < $1.value.version }.map(\.key.text)
        state.withLock { $0.uncopied = keys }
    }
}
