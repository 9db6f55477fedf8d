import ApusCoordination
import ApusKV
import ApusPrimitives
import Crypto

/// Synchronizes one application's settings between this site's store and the other sites. The version of each setting
/// is kept in the store too, as a `SettingRecord`.
///
/// Several processes can safely synchronize the same store concurrently, because each write fails if its keys have
/// changed since they were read.
struct MirroredApplication: Sendable {
    private struct Step {
        let entry: Bytes
        var record: SettingRecord
        /// Another site's change that must be written to the local store; nil if there is none.
        var incoming: SharedSetting?
    }

    /// The key of the table that records when each setting was written. It must equal `ConfigLayout.stamps`.
    private static let writeTimesKey: Bytes = ".written"
    /// The key prefix of config files. It must equal `ConfigLayout.files`.
    private static let files: Bytes = ".files/"

    /// The application's key prefix, with its trailing slash.
    let name: Bytes
    private var values: StorePrefixCache
    private var stored: StorePrefixCache
    private var records: [Bytes: SettingRecord] = [:]
    private var digests: [Bytes: Bytes] = [:]
    /// When each setting was last written to this site's store, in microseconds since 1970 on the writer's clock.
    private var written: [String: Int64] = [:]

    init(namespace: String) {
        let parts = namespace.split(separator: "/", maxSplits: 1).map(String.init)
        let scope =
            parts.count == 2
            ? ConfigScope(namespace: parts[0], application: parts[1]) : ConfigScope(application: namespace)
        name = Bytes(ConfigLayout.folder(of: scope) + "/")
        values = StorePrefixCache(Bytes(ConfigLayout.root) + name)
        stored = StorePrefixCache("apus/sites/settings/" + name)
    }

    /// The settings to offer to other sites. A setting that was just edited at this site is left out until it has a new
    /// version, so that a new value is never offered under an old version.
    var settings: [Bytes: SharedSetting] {
        records.reduce(into: [:]) { settings, pair in
            guard pair.value.digest == digests[pair.key] else { return }
            settings[name + pair.key] = SharedSetting(
                version: pair.value.version, value: values.entries[pair.key]?.value)
        }
    }

    /// Reloads the settings' values and version records from the store. Returns whether anything has changed.
    mutating func refresh(from store: any CoordinationStore) async throws -> Bool {
        let hasNewValues = try await values.refresh(from: store)
        if hasNewValues {
            digests = values.entries.mapValues { Self.digest($0.value) }
            digests[Self.writeTimesKey] = nil
            written = values.entries[Self.writeTimesKey].flatMap { ConfigLayout.decode($0.value) } ?? [:]
        }
        guard try await stored.refresh(from: store) else { return hasNewValues }
        records = stored.entries.compactMapValues { try? SettingRecord(decoding: $0.value) }
        return true
    }

    /// Returns the next transaction to run, or nil if there is nothing to do.
    ///
    /// Local edits come first: if there are any, the transaction gives them new versions. If there are none, it stores
    /// the settings that are newer at other sites.
    ///
    /// - Parameters:
    ///   - others: the other sites' latest settings.
    ///   - wasWatched: whether the previous synchronization succeeded, and the store has been available ever since. If
    ///     so, any local edit is recent, so `now` is a good estimate of its time.
    func next(
        site: String, others: [Bytes: SharedSetting], at now: SharedClock.Reading, wasWatched: Bool
    ) throws -> TxnRequest? {
        let changed = Set(digests.keys).union(records.keys).filter { entry in
            digests[entry] != records[entry]?.digest || written[entry.text] ?? 0 > records[entry]?.written ?? 0
        }
        var steps = changed.sorted().prefix(StorePrefixCache.batchKeys).map { entry in
            let version = SettingVersion(
                stamp: stamp(ofChangeTo: entry, at: now, wasWatched: wasWatched), site: site,
                salt: .random(in: 0 ... .max))
            return Step(
                entry: entry,
                record: SettingRecord(version: version, digest: digests[entry], written: written[entry.text] ?? 0))
        }
        if steps.isEmpty { steps = newer(among: others) }
        return steps.isEmpty ? nil : try transaction(steps, at: now)
    }

    /// Returns the timestamp for a setting whose value has changed in this site's store. Between sites, the change with
    /// the later timestamp wins.
    ///
    /// Normally the setting was stored together with its write time, and that time is used. Otherwise:
    /// - If the store has been polled without interruption (`wasWatched`), the change is new, so it gets the current
    ///   time.
    /// - If not, the "change" may be an old value that was restored from a backup. It gets the earliest possible
    ///   timestamp, so that it does not overwrite newer values at other sites.
    private func stamp(ofChangeTo entry: Bytes, at now: SharedClock.Reading, wasWatched: Bool) -> Int64 {
        let file: ConfigRelease? = configFile(values.entries[entry]?.value, at: entry)
        let writeTime: Int64 = file.map { $0.serial &* 1000 } ?? written[entry.text] ?? 0
        let time =
            if writeTime > records[entry]?.written ?? 0 {
                now.shared &- max(0, now.machine &- writeTime)
            } else {
                wasWatched ? now.shared : 0
            }
        return max(time, (records[entry]?.version.stamp ?? 0) &+ 1)
    }

    private func newer(among others: [Bytes: SharedSetting]) -> [Step] {
        let steps = others.compactMap { key, setting -> Step? in
            guard key.hasPrefix(name) else { return nil }
            let entry = Bytes(key.array.dropFirst(name.count))
            guard records[entry].map({ setting.version > $0.version }) ?? true else { return nil }
            return Step(entry: entry, record: SettingRecord(version: setting.version, written: 0), incoming: setting)
        }.sorted { $0.record.version < $1.record.version }
        return Array(steps.prefix(StorePrefixCache.batch(of: steps.lazy.map { $0.incoming?.value?.count ?? 0 })))
    }

    private func transaction(_ steps: [Step], at now: SharedClock.Reading) throws -> TxnRequest {
        var (request, written) = (TxnRequest(compares: [values.unchanged(Self.writeTimesKey)]), written)
        for var step in steps {
            if let incoming = step.incoming {
                let value = try localized(incoming, at: step.entry, now)
                // Services ignore a new value unless its write time is later than that of the value they have cached.
                // So advance the write time. This is not needed for config files, which have serial numbers.
                if !step.entry.hasPrefix(Self.files) {
                    step.record.written = max(now.machine, written[step.entry.text, default: 0] &+ 1)
                    written[step.entry.text] = step.record.written
                }
                step.record.digest = value.map(Self.digest)
                request.success.append(values.write(step.entry, value))
            }
            request.compares += [values.unchanged(step.entry), stored.unchanged(step.entry)]
            request.success.append(stored.write(step.entry, step.record.encoded))
        }
        if written != self.written {
            // Update the table of write times first, so that a watcher never sees a new value with an old write time.
            request.success.insert(values.write(Self.writeTimesKey, try ConfigLayout.encode(written)), at: 0)
        }
        return request
    }

    /// Returns the value to store locally for a setting from another site. Most values are returned unchanged.
    ///
    /// A config file gets its `serial` (edit time in milliseconds) converted to this machine's clock. Its `serial` and
    /// `version` are also raised above those of the local file. If `serial` went down, a service would assume that the
    /// store had lost data, and would overwrite the file with its cached copy.
    private func localized(_ setting: SharedSetting, at entry: Bytes, _ now: SharedClock.Reading) throws -> Bytes? {
        guard var incoming = configFile(setting.value, at: entry) else { return setting.value }
        let old = configFile(values.entries[entry]?.value, at: entry)
        incoming.serial = max(
            (old?.serial ?? 0) &+ 1, (now.machine &- max(0, now.shared &- setting.version.stamp)) / 1000)
        incoming.version = max((old?.version ?? 0) &+ 1, incoming.version)
        return try ConfigLayout.encode(incoming)
    }

    private func configFile(_ value: Bytes?, at entry: Bytes) -> ConfigRelease? {
        entry.hasPrefix(Self.files) ? value.flatMap { ConfigLayout.decode($0) } : nil
    }

    private static func digest(_ value: Bytes) -> Bytes { SHA256.hash(data: value.array).withUnsafeBytes { Bytes($0) } }
}
