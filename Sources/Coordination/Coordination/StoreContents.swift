package import ApusKV
package import ApusPrimitives
import ApusStorage

/// The keys to copy when an application moves from one store to another.
package struct StoreContents: Sendable {
    package let entries: [Bytes: KeyValue]
    package let revision: Revision

    /// Reads the keys without a lease, and those with one that `isLasting` accepts.
    package init(of store: any CoordinationStore, isLasting: (KeyValue) -> Bool) async throws {
        let all: RangeResponse = try await store.range(RangeRequest(.all))
        // A key below `apus/partitions/` identifies the store to the owners of partitions, so it must not be copied.
        let kept: [KeyValue] = all.kvs.filter {
            ($0.lease == .none || isLasting($0)) && !$0.key.hasPrefix("apus/partitions/")
        }
        entries = Dictionary(uniqueKeysWithValues: kept.map { ($0.key, $0) })
        revision = all.revision
    }

    /// Writes the keys that `store` lacks, and the later changes of settings. It can be repeated, and run concurrently.
    ///
    /// - Parameters:
    ///   - known: keys that `store` was given before, so that their absence means that they were deleted.
    ///   - leaseSeconds: the time to live of the keys that had a lease.
    package func merge(into store: any CoordinationStore, known: Set<Bytes> = [], leaseSeconds: Int64) async throws {
        let needsLease: Bool = entries.values.contains { $0.lease != .none }
        let lease: LeaseID = needsLease ? try await store.grantLease(ttlSeconds: leaseSeconds).id : .none
        // A setting that was reset has no key, only a timestamp, so the keys in the timestamps are included.
        let keys: [Bytes] = entries.values.flatMap { entry -> [Bytes] in
            guard entry.key == Self.stamp(of: entry.key)?.key else { return [entry.key] }
            let folder = Bytes(entry.key.array.dropLast(ConfigLayout.stamps.utf8.count))
            return SettingsFolder.stamps(in: entry).keys.map { folder + Bytes($0) }
        }
        for key in Set(keys).sorted() {
            while let request = try await change(of: key, in: store, isKnown: known.contains(key), lease: lease) {
                if try await store.txn(request).succeeded { break }
            }
        }
    }

    /// Raises the revision of the closed store in a directory to `revision`.
    package func advanceStore(in directory: String) throws {
        let folder = LogDirectory(path: directory, disk: .posix)
        let lock: DiskFile = try folder.open()
        defer { lock.unlock() }
        var log: LogRecovery.Outcome = try LogRecovery(folder: folder, disk: .posix, now: .zero).run()
        guard log.store.revision < revision else { return }
        try log.store.compact(advancingTo: revision)
        _ = try SnapshotFile.write(log.store, lastIndex: log.nextIndex - 1, in: folder, disk: .posix)
    }

    private func change(of key: Bytes, in store: any CoordinationStore, isKnown: Bool, lease: LeaseID) async throws
        -> TxnRequest?
    {
        let present: KeyValue? = try await store.get(key)
        var request = TxnRequest(compares: [.unchanged(key, since: present?.modRevision ?? .zero)])
        request.success = [.delete(DeleteRangeRequest(.key(key)))]
        if let entry = entries[key] {
            request.success = [
                .put(PutRequest(key: key, value: entry.value, lease: entry.lease == .none ? .none : lease))
            ]
        }
        if let stamp = Self.stamp(of: key) {
            let written: KeyValue? = try await store.get(stamp.key)
            var stamps: [String: Int64] = SettingsFolder.stamps(in: written)
            let own: Int64 = SettingsFolder.stamps(in: entries[stamp.key])[stamp.entry] ?? 0
            if let theirs = stamps.updateValue(own, forKey: stamp.entry), theirs >= own { return nil }
            if own > 0 {
                request.compares.append(.unchanged(stamp.key, since: written?.modRevision ?? .zero))
                request.success.insert(.put(PutRequest(key: stamp.key, value: try ConfigLayout.encode(stamps))), at: 0)
                return request
            }
        }
        guard let entry = entries[key] else { return nil }
        return present.map { Self.counter(in: $0) < Self.counter(in: entry) } ?? !isKnown ? request : nil
    }

    /// Returns the store key and the entry that hold the time of a setting's last change.
    private static func stamp(of key: Bytes) -> (key: Bytes, entry: String)? {
        guard key.hasPrefix(Bytes(ConfigLayout.root)), let location = ConfigLayout.location(of: key) else { return nil }
        return (Bytes("\(ConfigLayout.root)\(location.folder)/\(ConfigLayout.stamps)"), location.entry)
    }

    /// Returns the monotonic counter of a published file, a history head, a fence or an ID reservation; otherwise 0.
    private static func counter(in entry: KeyValue) -> Int64 {
        let prefixes: [Bytes] = ["apus/config-history/", "apus/fences/", "apus/ids/"]
        if prefixes.contains(where: entry.key.hasPrefix) { return Int64(entry.value.text) ?? 0 }
        return ConfigLayout.decode(entry.value, as: ConfigRelease.self)?.serial ?? 0
    }
}
