import ApusConfig
import ApusCoordination

extension ConfigManager {
    /// Reads the store unless `run` has already done so.
    ///
    /// An alert gets its recent changes only once, and can fire before the first read has completed.
    func loadIfNeeded() async throws {
        if mirror.contents.freshness == .neverSynced { try await refresh() }
    }
}
