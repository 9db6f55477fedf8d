import ApusChannels
package import ApusKV
package import ApusPrimitives
package import ApusResilience
import ApusRuntime
package import Logging

/// An in-memory cache of the published settings of one application, or of all.
package final class ConfigMirror: Sendable {
    package struct Contents: Sendable {
        package fileprivate(set) var folders: [String: SettingsFolder] = [:]
        /// The keys that are in no application's folder.
        package fileprivate(set) var others: [Bytes: KeyValue] = [:]
        package fileprivate(set) var freshness = StoreFreshness.neverSynced
        fileprivate var reached = Revision.zero
        fileprivate var isUnavailable = false
        /// Releases from a snapshot that the store has not confirmed. They may belong to another installation.
        fileprivate var unconfirmed: Set<ConfigRelease> = []

        package subscript(scope: ConfigScope) -> SettingsFolder {
            folders[ConfigLayout.folder(of: scope)] ?? SettingsFolder()
        }

        /// The scope of each application, with the default environment.
        package var applications: [ConfigScope] { folders.keys.map(ConfigLayout.scope).sorted() }
    }

    /// Rereads periodically, because a watch silently skips changes if a restored store has passed its revision again.
    private static let rereadInterval = Duration.seconds(300)

    let broadcast = Broadcast<Void>()
    /// Fires when the first attempt to read the store has succeeded or failed.
    let tried = Signal<Void>()
    private let ready = Signal<Void>()
    private let state = Locked(Contents())
    private let follower: PrefixFollower?
    private let logger: Logger
    private let observe: @Sendable (Contents) -> Void

    /// - Parameters:
    ///   - scope: nil for all applications.
    ///   - observe: called with each state, in order, before subscribers are notified.
    package init(
        store: (any CoordinationStore)?, scope: ConfigScope? = nil, time: TimeSource, logger: Logger,
        observe: @escaping @Sendable (Contents) -> Void = { _ in }
    ) {
        let prefix = scope.map(ConfigLayout.prefix) ?? Bytes(ConfigLayout.root)
        follower = store.map { [state] in
            PrefixFollower(store: $0, prefix: prefix, time: time, known: { state.withLock { $0.reached } })
        }
        self.logger = logger
        self.observe = observe
    }

    package var contents: Contents { state.withLock { $0 } }

    package func changes() -> ChangeNotices { ChangeNotices(of: broadcast) }

    package func waitUntilReady() async throws { try await ready.value }

    /// Follows the store until graceful shutdown or cancellation. Returns immediately without a store.
    package func run() async throws {
        guard let follower else {
            if contents.freshness != .neverSynced { ready.send() }
            return tried.send()
        }
        try await runUntilShutdown {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await follower.run { self.receive($0) } }
                group.addTask {
                    let repair = ConfigRepair(store: follower.store, logger: self.logger)
                    for await _ in self.changes() { await repair.writeBack(self.contents.lostReleases) }
                }
                while true {
                    try await follower.time.sleep(for: Self.rereadInterval)
                    let deadline = Deadline(after: Self.rereadInterval, from: follower.time.now())
                    try? await deadline.run(on: follower.time) { try await self.refresh() }
                }
            }
        }
    }

    package func refresh() async throws {
        guard let follower else { return }
        let reached = contents.reached
        let list = try await follower.store.list(prefix: follower.prefix)
        receive(
            .listed(list.kvs, revision: list.revision, lostHistory: list.revision.indicatesLostHistory(since: reached)))
    }

    /// Applies a transaction of this process, so that its next read sees it.
    package func noteWritten(_ operations: [Operation], at revision: Revision) {
        let events = operations.compactMap { operation -> Event? in
            func event(_ kind: Event.Kind, _ key: Bytes, _ value: Bytes) -> Event? {
                let kv = KeyValue(key: key, value: value, createRevision: .zero, modRevision: revision, version: 0)
                return key.hasPrefix(Bytes(ConfigLayout.root)) ? Event(kind: kind, kv: kv) : nil
            }
            switch operation {
            case .put(let put): return event(.put, put.key, put.value)
            case .delete(let delete): return event(.delete, delete.range.start, .empty)
            default: return nil
            }
        }
        if !events.isEmpty { change { $0.apply(events, areOwn: true) } }
    }

    func restore(_ folder: SettingsFolder, of scope: ConfigScope) {
        change { contents in
            contents.folders[ConfigLayout.folder(of: scope)] = folder
            contents.reached = folder.reached
            contents.unconfirmed = Set(folder.releases.values)
            contents.freshness = .lastKnown
        }
    }

    /// Merges the newer entries of another process's copy.
    func merge(_ folder: SettingsFolder, of scope: ConfigScope) {
        change { contents in
            contents.folders[ConfigLayout.folder(of: scope), default: SettingsFolder()].merge(folder)
            if follower == nil { (contents.freshness, contents.isUnavailable) = (.live, false) }
        }
        ready.send()
    }

    func receive(_ update: PrefixFollower.Update) {
        switch update {
        case .away(let error):
            let before = state.withLock { contents in
                defer { contents.isUnavailable = true }
                if contents.freshness == .live { contents.freshness = .lastKnown }
                return contents
            }
            if before.freshness != .neverSynced { ready.send() }
            if before.isUnavailable { return }
            logger.warning(
                "the settings store is unavailable: using the last known values", metadata: ["error": "\(error)"])
        case .listed(let kvs, let revision, let lostHistory):
            change { $0.list(kvs, at: revision, lostHistory: lostHistory) }
            ready.send()
        case .changed(let events, _):
            change { $0.apply(events, areOwn: false) }
        }
        tried.send()
    }

    func change(_ body: (inout Contents) -> Void) {
        let lost = state.withLock { contents in
            let before = contents.held
            body(&contents)
            observe(contents)
            return contents.held.subtracting(before)
        }
        if !lost.isEmpty {
            logger.warning(
                "the settings store lost data: using the last known values until they are set again",
                metadata: ["keys": "\(lost.sorted().joined(separator: ", "))"])
        }
        broadcast.notify()
    }
}

extension ConfigMirror.Contents {
    fileprivate var held: Set<String> { Set(folders.flatMap { name, folder in folder.held.map { "\(name)/\($0)" } }) }

    private var heldReleases: [ConfigRelease] {
        folders.values.flatMap { folder in folder.held.compactMap { folder.releases[$0] } }
    }

    fileprivate var lostReleases: [ConfigRelease] { heldReleases.filter { !unconfirmed.contains($0) } }

    fileprivate mutating func list(_ kvs: [KeyValue], at revision: Revision, lostHistory: Bool) {
        let listed = Dictionary(grouping: kvs) { ConfigLayout.location(of: $0.key)?.folder }
        for name in Set(folders.keys).union(listed.keys.compactMap(\.self)) {
            folders[name, default: SettingsFolder()].list(listed[name] ?? [], at: revision, lostHistory: lostHistory)
        }
        unconfirmed.formIntersection(heldReleases)
        others = others.filter { !lostHistory && $0.value.modRevision > revision }
        others.merge((listed[nil] ?? []).map { ($0.key, $0) }) { newer, _ in newer }
        reached = lostHistory ? revision : max(reached, revision)
        (freshness, isUnavailable) = (.live, false)
    }

    fileprivate mutating func apply(_ events: [Event], areOwn: Bool) {
        let grouped = Dictionary(grouping: events) { ConfigLayout.location(of: $0.kv.key)?.folder }
        for case (let name?, let events) in grouped {
            folders[name, default: SettingsFolder()].apply(events, areOwn: areOwn)
        }
        for event in grouped[nil] ?? [] where event.revision > others[event.kv.key]?.modRevision ?? .zero {
            others[event.kv.key] = event.kind == .put ? event.kv : nil
        }
        reached = max(reached, events.last?.revision ?? .zero)
    }
}
