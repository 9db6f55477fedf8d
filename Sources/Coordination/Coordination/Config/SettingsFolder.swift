import ApusKV
import ApusPrimitives

/// The latest known settings of one application. They never revert to older ones, whether those come from a restored
/// store, a snapshot or the bus.
package struct SettingsFolder: Hashable, Codable, Sendable {
    struct Override: Hashable, Codable, Sendable {
        /// The value, or nil if the override was removed.
        var text: String?
        /// When a center last set it, in microseconds since 1970; 0 if it was only ever written directly to the store.
        var stamp: Int64 = 0
        var revision = Revision.zero
    }

    package private(set) var releases: [String: ConfigRelease] = [:]
    private(set) var overrides: [String: Override] = [:]
    /// The entries that keep their cached value, because the store has an older or unreadable one.
    private(set) var held: Set<String> = []
    private var listedAt = Revision.zero
    /// The highest revision that the store is known to have reached.
    private(set) var reached = Revision.zero

    package init() {}

    package func release(at path: ConfigPath) -> ConfigRelease? { releases[ConfigLayout.entry(of: path)] }

    /// The files that apply in an environment; later ones win. Properties, which `set` edits, come last, as in Spring.
    package func layers(of environment: String) -> [ConfigRelease] {
        func rank(_ name: String) -> (Int, String) { (ConfigFormat(fileName: name) == .properties ? 1 : 0, name) }
        let all = releases.values.sorted { rank($0.path.name) < rank($1.path.name) }
        let names = environment == ConfigScope.standard ? [environment] : [ConfigScope.standard, environment]
        return names.flatMap { name in all.filter { $0.path.scope.environment == name } }
    }

    /// The overrides of each environment, in the order of the keys.
    package var overrideItems: [String: [ConfigItem]] {
        overrides.sorted { $0.key < $1.key }.reduce(into: [:]) { items, pair in
            guard let text = pair.value.text else { return }
            let (environment, key) = ConfigLayout.override(at: pair.key)
            items[environment, default: []].append(ConfigItem(key: key, value: text))
        }
    }

    package func hasSameSettings(as other: Self) -> Bool { releases == other.releases && overrides == other.overrides }

    /// Applies a listing of all keys in the folder.
    ///
    /// - Parameter lostHistory: the store was restored from a backup, or lost its data.
    mutating func list(_ kvs: [KeyValue], at revision: Revision, lostHistory: Bool) {
        guard lostHistory || revision >= listedAt else { return }
        var listed: [String: KeyValue] = [:]
        for kv in kvs { if let place = ConfigLayout.location(of: kv.key) { listed[place.entry] = kv } }
        let stamps = Self.stamps(in: listed.removeValue(forKey: ConfigLayout.stamps))
        for entry in Set(listed.keys).union(releases.keys).union(overrides.keys).union(stamps.keys) {
            let kv = listed[entry]
            if entry.hasPrefix(ConfigLayout.files) {
                // A listing from before a known write is behind too, but that does not indicate data loss.
                if takeRelease(kv, at: entry), lostHistory || revision >= reached { held.insert(entry) }
                continue
            }
            let found = Override(text: kv?.value.text, stamp: stamps[entry] ?? 0, revision: kv?.modRevision ?? .zero)
            let known = overrides[entry] ?? Override()
            let isOvertaken = !lostHistory && known.revision > revision && known.stamp >= found.stamp
            if !isOvertaken { take(found, over: known, at: entry, lostHistory: lostHistory) }
        }
        listedAt = revision
        reached = lostHistory ? revision : max(reached, revision)
    }

    /// Applies changes from a watch, or from this process's own write.
    mutating func apply(_ events: [Event], areOwn: Bool) {
        var stamps: (revision: Revision, byEntry: [String: Int64]) = (.zero, [:])
        for event in events {
            reached = max(reached, event.revision)
            guard let entry = ConfigLayout.location(of: event.kv.key)?.entry else { continue }
            // A listing covers all changes up to its revision, but cannot distinguish a deleted key from a lost one.
            let explainsGap = event.kind == .delete && held.contains(entry)
            guard areOwn || event.revision > listedAt || explainsGap else { continue }
            if entry == ConfigLayout.stamps {
                stamps = (event.revision, Self.stamps(in: event.kv))
            } else if !entry.hasPrefix(ConfigLayout.files) {
                apply(event, at: entry, stamp: stamps.revision == event.revision ? stamps.byEntry[entry] : nil)
            } else if event.kind == .put {
                _ = takeRelease(event.kv, at: entry)
            } else {
                held.remove(entry)
                releases[entry]?.document = nil
                releases[entry]?.gray = nil
                releases[entry]?.serial &+= 1
            }
        }
    }

    /// Merges the newer entries of another copy.
    mutating func merge(_ other: Self) {
        releases.merge(other.releases) { $1.serial > $0.serial ? $1 : $0 }
        for entry in Set(overrides.keys).union(other.overrides.keys) {
            let known = overrides[entry] ?? Override()
            var found = other.overrides[entry] ?? Override()
            if found.text == nil { found.revision = max(found.revision, other.listedAt) }
            if (found.stamp, found.revision) > (known.stamp, known.revision) { overrides[entry] = found }
        }
    }

    static func stamps(in kv: KeyValue?) -> [String: Int64] { kv.flatMap { ConfigLayout.decode($0.value) } ?? [:] }

    /// - Returns: whether the cached release is kept, because the stored one is missing, older or unreadable.
    private mutating func takeRelease(_ kv: KeyValue?, at entry: String) -> Bool {
        guard let kv else { return releases[entry]?.exists == true }
        guard let found: ConfigRelease = ConfigLayout.decode(kv.value), ConfigLayout.key(of: found.path) == kv.key
        else {
            held.insert(entry)
            return true
        }
        guard found.serial >= releases[entry]?.serial ?? 0 else { return true }
        releases[entry] = found
        held.remove(entry)
        return false
    }

    private mutating func take(_ found: Override, over known: Override, at entry: String, lostHistory: Bool) {
        let isOlder =
            if found.text == known.text || found.stamp > known.stamp {
                false
            } else if held.contains(entry) {
                lostHistory || found.revision == known.revision
            } else {
                found.stamp < known.stamp || (found.text == nil ? lostHistory : found.revision < known.revision)
            }
        if isOlder {
            overrides[entry]?.revision = found.revision
            held.insert(entry)
        } else {
            overrides[entry] = found == Override() ? nil : found
            held.remove(entry)
        }
    }

    private mutating func apply(_ event: Event, at entry: String, stamp: Int64?) {
        let known = overrides[entry] ?? Override()
        // A watch lags behind our own writes.
        guard stamp.map({ $0 > known.stamp }) ?? (event.revision > known.revision) else { return }
        // A direct write to a restored store has a low revision, but must still win when copies are merged.
        let inherited = held.remove(entry) == nil ? known.stamp : known.stamp &+ 1
        overrides[entry] = Override(
            text: event.kind == .put ? event.kv.value.text : nil, stamp: stamp ?? inherited, revision: event.revision)
    }
}
