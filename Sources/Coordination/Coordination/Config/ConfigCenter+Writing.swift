public import ApusKV
public import ApusPrimitives
import ApusRuntime
import Foundation

/// One version of a namespace's settings: the changes since the previous one.
public struct ConfigVersion: Hashable, Sendable, Codable {
    public struct Change: Hashable, Sendable, Codable {
        public var key: String
        /// The previous stored text; nil if the default applied.
        public var old: String?
        /// The new stored text; nil if the default applies.
        public var new: String?
    }

    /// Counts from 1 in each namespace.
    public var version: Int
    public var changes: [Change]
    /// In milliseconds since 1970, by the writer's clock.
    public var unixMilliseconds: Int64
    public var note: String
}

extension ConfigCenter {
    /// The number of versions that are kept in each namespace.
    public static let keptVersions = 100
    /// The maximum number of changes in one version, so that they fit into one transaction.
    package static let maximumChanges = 100
    private static let attempts = 16

    /// Stores a value, for all instances.
    ///
    /// - Parameters:
    ///   - value: of the declared type, or text that parses as one.
    ///   - expecting: the revision that the setting must be at (`.zero`: not stored); nil writes unconditionally.
    /// - Returns: the revision of the setting.
    /// - Throws: `CoordinationError` `.unknownSetting`, `.wrongType`, `.conflict`, or what the store throws.
    @discardableResult
    public func set(
        _ key: String, to value: SettingValue, expecting: Revision? = nil, note: String = ""
    ) async throws -> Revision {
        let text = try checked(key, value).text
        return try await commit([key], expecting: expecting, note: note) { _ in [key: text] }
    }

    /// Stores a value under a lock, unless a later holder of that lock has written.
    ///
    /// - Throws: `CoordinationError` `.fenced`, or as `set(_:to:expecting:note:)`.
    @discardableResult
    public func set(
        _ key: String, to value: SettingValue, fence: FencingToken, note: String = ""
    ) async throws -> Revision {
        let text = try checked(key, value).text
        return try await commit([key], expecting: nil, fence: fence, note: note) { _ in [key: text] }
    }

    /// Removes the stored value, so that the default applies again.
    ///
    /// - Throws: as `set(_:to:expecting:note:)`.
    public func reset(_ key: String, expecting: Revision? = nil, note: String = "") async throws {
        guard self.value(for: key) != nil else { throw CoordinationError.unknownSetting(key, in: namespace) }
        _ = try await commit([key], expecting: expecting, note: note) { _ in [key: nil] }
    }

    /// The stored versions, newest first.
    public func history(limit: Int = keptVersions) async throws -> [ConfigVersion] {
        let request = RangeRequest(
            .range(versionKey(0), headKey), limit: limit, sortOrder: .descend, sortTarget: .key)
        return try await store.range(request).kvs.map { try decode($0) }
    }

    /// Restores the settings of a version, as a new version.
    ///
    /// - Parameter version: 0 is the state before the first version.
    /// - Throws: `.invalidRequest` when there is no such version or it is no longer kept, or as `set`.
    public func rollback(to version: Int, note: String = "") async throws {
        let newest = try await head().version
        guard (0...newest).contains(version) else {
            throw CoordinationError(.invalidRequest, "\(namespace) has no version \(version); the newest is \(newest)")
        }
        let later = try await store.range(RangeRequest(.range(versionKey(version + 1), headKey))).kvs
        let versions = try later.map { try decode($0) }
        guard versions.count >= newest - version else {
            throw CoordinationError(
                .invalidRequest, "the changes since version \(version) of \(namespace) are no longer kept")
        }
        var target: [String: String?] = [:]
        for change in versions.reversed().flatMap(\.changes) {
            target.updateValue(change.old, forKey: change.key)
        }
        for case (let key, let text?) in target { _ = try checked(key, .string(text)) }
        guard target.count <= Self.maximumChanges else {
            throw CoordinationError(
                .invalidRequest, "\(target.count) changes in one transaction, the limit is \(Self.maximumChanges)")
        }
        let reason = note.isEmpty ? "rollback to version \(version)" : note
        let last = versions.last?.version ?? newest
        _ = try await commit(target.keys.sorted(), expecting: nil, note: reason) { head in
            guard head == last else {
                throw CoordinationError(.conflict, "\(self.namespace) was changed during the rollback")
            }
            return target
        }
    }

    private struct Head {
        var version: Int
        var revision: Revision
    }

    private var store: any CoordinationStore {
        get throws {
            if let givenStore { return givenStore }
            throw CoordinationError(.invalidRequest, "the settings of \(namespace) are read-only without a store")
        }
    }

    private var historyPrefix: String { "apus/config-history/\(ConfigLayout.folder(of: scope))/\(entryName(""))" }

    private var headKey: Bytes { Bytes(historyPrefix + "head") }

    private func versionKey(_ version: Int) -> Bytes {
        let digits = String(version)
        return Bytes("\(historyPrefix)\(String(repeating: "0", count: 12 - digits.count))\(digits)")
    }

    private func storeKey(_ key: String) -> Bytes { ConfigLayout.prefix(of: scope) + Bytes(entryName(key)) }

    private func entryName(_ key: String) -> String { ConfigLayout.overrides(of: scope.environment) + key }

    private func head() async throws -> Head {
        guard let kv = try await store.get(headKey) else { return Head(version: 0, revision: .zero) }
        guard let version = Int(kv.value.text), version >= 0 else {
            throw CoordinationError(.corrupt, "\(headKey) is not a version number")
        }
        return Head(version: version, revision: kv.modRevision)
    }

    /// Converts a value to the declared type of the setting.
    private func checked(_ key: String, _ value: SettingValue) throws -> SettingValue {
        guard let current = self.value(for: key) else { throw CoordinationError.unknownSetting(key, in: namespace) }
        guard let converted = value.converted(like: current) else {
            throw CoordinationError(
                .wrongType, "the setting \(key) of \(namespace) is a \(current.typeName), not \(value)")
        }
        return converted
    }

    /// Writes changes and their version in one transaction, and retries after a concurrent change.
    ///
    /// - Parameter changes: the new texts by key, given the number of the version before; nil removes.
    private func commit(
        _ keys: [String], expecting: Revision?, fence: FencingToken? = nil, note: String,
        changes: (Int) throws -> [String: String?]
    ) async throws -> Revision {
        for _ in 0..<Self.attempts {
            let head = try await head()
            var request = TxnRequest(compares: [.unchanged(headKey, since: head.revision)])
            var version = ConfigVersion(
                version: head.version + 1, changes: [], unixMilliseconds: WallClock.system.milliseconds,
                note: note)
            var revision = Revision.zero
            let wanted = try changes(head.version)
            for key in keys {
                let known = try await store.get(storeKey(key))
                revision = known?.modRevision ?? .zero
                if let expecting, expecting != revision {
                    throw CoordinationError(
                        .conflict, "the setting \(key) of \(namespace) is at revision \(revision), not \(expecting)")
                }
                request.compares.append(.unchanged(storeKey(key), since: revision))
                let new = wanted[key] ?? nil
                // Readers ignore a restored store's stale value until it is set again, so even an equal one is written.
                guard known?.value.text != new || mirror.contents[scope].held.contains(entryName(key)) else { continue }
                version.changes.append(ConfigVersion.Change(key: key, old: known?.value.text, new: new))
            }
            if !version.changes.isEmpty {
                try await stamp(version.changes.map(\.key), in: &request)
                request.success += try operations(of: version)
            }
            if version.changes.isEmpty, fence == nil { return revision }
            let response = try await store.txn(request, fencedBy: fence)
            guard response.succeeded else { continue }
            mirror.noteWritten(request.success, at: response.revision)
            return version.changes.isEmpty ? revision : response.revision
        }
        throw CoordinationError(
            .conflict, "too many concurrent changes to \(namespace)", retry: .after(.milliseconds(100)))
    }

    /// Records when the keys were set. This put precedes those of the keys, so a watch sees the timestamps first.
    private func stamp(_ keys: [String], in request: inout TxnRequest) async throws {
        let key = ConfigLayout.prefix(of: scope) + Bytes(ConfigLayout.stamps)
        let stored = try await store.get(key)
        var stamps = SettingsFolder.stamps(in: stored)
        let known = mirror.contents[scope].overrides
        let now = Int64(Date().timeIntervalSince1970 * 1_000_000)
        for entry in keys.map(entryName) {
            stamps[entry] = max(now, max(stamps[entry] ?? 0, known[entry]?.stamp ?? 0) &+ 1)
        }
        request.compares.append(.unchanged(key, since: stored?.modRevision ?? .zero))
        request.success.append(.put(PutRequest(key: key, value: try ConfigLayout.encode(stamps))))
    }

    private func operations(of version: ConfigVersion) throws -> [ApusKV.Operation] {
        var operations = version.changes.map { change -> ApusKV.Operation in
            guard let text = change.new else { return .delete(DeleteRangeRequest(.key(storeKey(change.key)))) }
            return .put(PutRequest(key: storeKey(change.key), value: Bytes(text)))
        }
        operations.append(
            .put(PutRequest(key: versionKey(version.version), value: try ConfigLayout.encode(version))))
        operations.append(.put(PutRequest(key: headKey, value: Bytes(String(version.version)))))
        if version.version > Self.keptVersions {
            let old = KeyRange.range(versionKey(0), versionKey(version.version - Self.keptVersions + 1))
            operations.append(.delete(DeleteRangeRequest(old)))
        }
        return operations
    }

    private func decode(_ kv: KeyValue) throws -> ConfigVersion {
        do {
            return try JSONDecoder().decode(ConfigVersion.self, from: Data(kv.value.array))
        } catch {
            throw CoordinationError(.corrupt, "\(kv.key) is not a settings version", cause: error)
        }
    }
}
