import ApusBolt
import ApusKV
import ApusNode
import ApusPrimitives
import Crypto
import Foundation

/// Inspects and restores snapshot files. Supports files created by this server and files created by etcd.
package enum SnapshotArchive {
    /// A summary of a snapshot.
    package struct Status: Hashable, Sendable {
        /// The CRC-32C of all bucket names, keys and values, as `etcdctl snapshot status` computes it.
        package let hash: UInt32
        /// The latest revision at which any key was changed.
        package let revision: Int64
        /// The number of keys in all buckets, including etcd's internal ones.
        package let totalKeys: Int
        /// The size of the database, without any trailing checksum.
        package let totalBytes: Int
    }

    /// Returns a summary of a snapshot.
    /// - Throws: `SnapshotError` if the file is not a snapshot or is damaged; errors from reading it.
    package static func status(of path: String) throws -> Status {
        try SnapshotError.mapping { try readStatus(of: path) }
    }

    private static func readStatus(of path: String) throws -> Status {
        let database = try BoltReader(try contents(of: path, checkingHash: false).database)
        var crc = CRC32C()
        var (keys, revision) = (0, 0 as Int64)
        try database.forEachBucket { name, root in
            crc.update(name.utf8)
            try database.forEach(in: root) { key, value in
                crc.update(key)
                crc.update(value)
                keys += 1
                if name == "key" { revision = try DatabaseDecoder.revision(key).main }
            }
        }
        return Status(hash: crc.value, revision: revision, totalKeys: keys, totalBytes: database.size)
    }

    /// Creates the data directory for a member of a new cluster. The keys, leases, users and roles come from the
    /// snapshot, and the list of members comes from `settings`. Restore every member from the same snapshot, and start
    /// each member with the `settings` that it was restored with.
    ///
    /// - Parameters:
    ///   - settings: Supplies the name, cluster token, initial cluster, peer URLs and an empty data directory.
    ///   - checkingHash: Whether to require and verify the checksum that `snapshot save` appends. A database file that
    ///     was copied from etcd has no checksum. One that is still in etcd's data directory is rejected if it lacks writes
    ///     of the write-ahead log there.
    ///   - revisionBump: How far to advance the store's revision: 0 or more, and the same for all members. A bump also
    ///     compacts the history, so clients with cached revisions must read again. Pass nil to choose automatically:
    ///     1,000,000,000 for a `snapshot save` backup with keys under `apus/`, and otherwise 0. Apus's fencing tokens
    ///     and settings need the bump, because they rely on revisions never decreasing.
    /// - Returns: The new revision, if it was bumped.
    /// - Throws: `SnapshotError`; `ControlPlaneError` for inconsistent settings; a disk error.
    @discardableResult
    package static func restore(
        _ path: String, into settings: ControlPlaneSettings, checkingHash: Bool = true, revisionBump: Int64? = nil
    ) async throws -> Int64? {
        let plan = try await ClusterPlan.founding(settings)
        guard case .founding(let members) = plan.beginning else {
            throw SnapshotError("a snapshot can only be restored into a new cluster")
        }
        let folder = settings.dataFolder
        if let found = try? FileManager.default.contentsOfDirectory(atPath: folder), !found.isEmpty {
            throw SnapshotError("data-dir \(folder) not empty or could not be read")
        }
        let (database, isBackup): (Data, Bool) = try SnapshotError.mapping {
            try contents(of: path, checkingHash: checkingHash)
        }
        if !isBackup {
            try SnapshotError.mapping { try EtcdMemberDirectory(ofDatabase: path)?.checkIsComplete(database) }
        }
        var machine: ControlMachine = try SnapshotError.mapping {
            try DatabaseDecoder.machine(from: BoltReader(database), cluster: plan.founders)
        }
        let bump: Int64 = revisionBump ?? (isBackup && machine.store.hasPlatformKeys ? Revision.restoreBump : 0)
        let maxBump: Int64 = KVStore.maxRestoredRevision.rawValue - machine.store.revision.rawValue
        guard bump >= 0, bump <= maxBump else {
            throw SnapshotError("cannot bump the revision by \(bump): the range is 0 to \(maxBump)")
        }
        if bump > 0 { try machine.store.compact(advancingTo: Revision(machine.store.revision.rawValue + bump)) }
        try DataFolder(path: folder).prepareLogDirectory()
        let storage = try DiskStorage.open(folder: "\(folder)/member")
        do {
            try storage.found(machine, members: members)
        } catch {
            await storage.close()
            throw error
        }
        await storage.close()
        // Write the member file last, because it marks the directory as ready for use. Otherwise an interrupted restore
        // could leave a directory that starts as an empty store.
        try MemberFile.write(plan, in: folder)
        try DataFolder(path: folder).recordParts()
        return bump > 0 ? machine.store.revision.rawValue : nil
    }

    /// Reads a snapshot file and strips its checksum. `isBackup` is true for the output of `snapshot save`, which ends
    /// in a SHA-256 checksum. It is false for a database file copied from a stopped etcd, which has no checksum.
    private static func contents(of path: String, checkingHash: Bool) throws -> (database: Data, isBackup: Bool) {
        let data = try Data(contentsOf: URL(filePath: path), options: .mappedIfSafe)
        guard data.count % 512 == SHA256.byteCount else {
            if checkingHash { throw SnapshotError("snapshot missing hash but --skip-hash-check=false") }
            return (data, false)
        }
        let body = data.prefix(data.count - SHA256.byteCount)
        if checkingHash, Data(SHA256.hash(data: body)) != data.suffix(SHA256.byteCount) {
            throw SnapshotError("expected sha256 is not that of the file: it is damaged")
        }
        return (body, true)
    }
}

extension KVStore {
    /// Whether Apus applications have used this store, which shows in keys under `apus/`. Deleted keys count too,
    /// because some of those keys, such as locks, exist only briefly.
    fileprivate var hasPlatformKeys: Bool { history.contains { $0.kv.key.hasPrefix("apus/") } }
}
