import ApusChannels
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import Logging
import ServiceLifecycle

extension ServiceCatalog: Service {
    private static let maintenanceInterval = Duration.seconds(1)
    /// How long a native instance that is missing after an outage has to register again.
    private static let grace = Duration.seconds(ServiceRegistry.defaultLeaseTTLSeconds)

    func run() async throws {
        let follower = PrefixFollower(store: store, prefix: InstanceKey.commonPrefix, time: .continuous)
        try await runUntilShutdown {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await follower.run { self.receive($0) } }
                group.addTask { try await self.keepUp() }
            }
        }
    }

    private func receive(_ update: PrefixFollower.Update) {
        let now = time.now()
        switch update {
        case .away(let error):
            let hasChanged = replica.withLock { $0.liveSince.take() != nil || $0.revision == .zero }
            if hasChanged { logger.warning("the registry is unavailable", metadata: ["error": "\(error)"]) }
        case .listed(let kvs, let revision, let lostHistory):
            if lostHistory { logger.warning("the registry lost data: registering the known instances again") }
            let entries = kvs.map { CatalogReplica.Entry($0) }
            change { $0.list(entries, at: revision, lostHistory: lostHistory, now: now) }
        case .changed(let events, _):
            let entries = events.map { (CatalogReplica.Entry($0.kv, isDeleted: $0.kind == .delete), $0.revision) }
            change { for (entry, revision) in entries { $0.apply(entry, at: revision, now: now) } }
        }
    }

    private func change(_ body: (inout CatalogReplica) -> Void) {
        let services = replica.withLock { replica in
            body(&replica)
            return replica.table.stamp(replica.revision)
        }
        waiters.wake(.revision)
        guard !services.isEmpty else { return }
        for service in services { waiters.wake(.service(service)) }
        waiters.wake(.service(nil))
        broadcast.notify()
    }

    private func keepUp() async throws {
        while true {
            try await time.sleep(for: Self.maintenanceInterval)
            let now = time.now()
            let (doubts, liveSince) = replica.withLock { replica in
                replica.table.forgetOldChanges(at: now)
                return (Array(replica.doubts.values), replica.liveSince)
            }
            guard let liveSince else { continue }
            do {
                try await doubts.filter { $0.known.dialect != nil || now - liveSince >= Self.grace }
                    .concurrently { try await self.settle($0) }
            } catch {
                try Task.checkCancellation()
                logger.warning("cannot register lost instances again yet", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Writes back a registration that the store lost, because Consul's clients register only once.
    private func settle(_ mismatch: CatalogReplica.Doubt) async throws {
        let known = mismatch.known
        if known.dialect != nil, try await isLost(mismatch) {
            try await write(known, as: known.key, over: mismatch.listed?.revision ?? .zero) { _ in true }
        } else {
            change { $0.dismiss(mismatch, now: time.now()) }
        }
    }

    /// Also detects a store that has grown again since its loss, because its history lacks the known version.
    private func isLost(_ mismatch: CatalogReplica.Doubt) async throws -> Bool {
        if mismatch.isLost { return true }
        do {
            let past = try await store.range(
                RangeRequest(.key(mismatch.known.key.record), revision: mismatch.known.revision))
            return past.kvs.first?.modRevision != mismatch.known.revision
        } catch let error as CoordinationError where error.code == .compacted || error.code == .futureRevision {
            return error.code == .futureRevision
        }
    }
}
