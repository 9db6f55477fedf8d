import ApusKV
import ApusPrimitives
import Logging

/// Gives a store that was restored from an old copy the files that it lost, or new instances would take the old ones.
struct ConfigRepair {
    let store: any CoordinationStore
    let logger: Logger

    /// Any number of processes may do this at once: the newest release stays.
    func writeBack(_ releases: [ConfigRelease]) async {
        do {
            for release in releases { try await writeBack(release) }
        } catch {
            if Task.isCancelled { return }
            logger.warning("cannot write lost settings back to the store", metadata: ["error": "\(error)"])
        }
    }

    private func writeBack(_ release: ConfigRelease) async throws {
        let key = ConfigLayout.key(of: release.path)
        let stored = try await store.get(key)
        if let stored {
            // What cannot be read may be a later version's.
            guard let old: ConfigRelease = ConfigLayout.decode(stored.value), old.serial < release.serial else {
                return
            }
        }
        let request = TxnRequest(
            compares: [.unchanged(key, since: stored?.modRevision ?? .zero)],
            success: [.put(PutRequest(key: key, value: try ConfigLayout.encode(release)))])
        guard try await store.txn(request).succeeded else { return }
        logger.notice(
            "wrote lost settings back to the store",
            metadata: ["file": "\(release.path)", "version": "\(release.version)"])
    }
}
