import ApusChannels
import ApusPrimitives
import ApusRuntime
import Logging

extension ConfigCenter {
    struct Callback {
        let key: String
        let body: @Sendable (SettingValue) async -> Void
    }

    /// Registers `body`, which `run` calls with the value of a setting and again after each change. Callbacks run one
    /// at a time; a slow one gets only the latest value.
    ///
    /// - Throws: `CoordinationError` `.unknownSetting`.
    public func onChange(
        of key: String, _ body: @escaping @Sendable (SettingValue) async -> Void
    ) throws(CoordinationError) {
        guard value(for: key) != nil else { throw .unknownSetting(key, in: namespace) }
        monitor.requireRun()
        callbacks.withLock { $0.append(Callback(key: key, body: body)) }
        broadcast.notify()
    }

    /// Returns once the stored values have been read, or once the store proves unavailable and a snapshot is loaded.
    ///
    /// - Throws: `CancellationError`.
    public func waitUntilReady() async throws {
        if hasStore, freshness == .neverSynced { monitor.requireRun() }
        try await mirror.waitUntilReady()
    }

    /// Reads the store now, and notifies `changes()`.
    ///
    /// - Throws: what the store throws.
    public func refresh() async throws {
        try await mirror.refresh()
    }

    /// Follows the store until graceful shutdown or cancellation.
    public func run() async throws {
        monitor.markStarted()
        try await runUntilShutdown {
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await self.mirror.run() }
                group.addTask { await self.keepSnapshot() }
                await self.announceChanges()
                try Task.checkCancellation()
            }
        }
    }

    package var hasStore: Bool { givenStore != nil }

    package var instance: String? { options.read(\.audience.instance) }

    /// The stored text of every key, declared or not.
    public var texts: [String: String] { table.read(\.texts) }

    package func waitForFirstAttempt() async throws { try await mirror.tried.value }

    /// Sets the instance ID, unless the options have one.
    package func identify(as instance: String) {
        mirror.change { _ in
            var named = options.read(\.self)
            named.audience.instance = named.audience.instance ?? instance
            options.write(named)
        }
    }

    /// Merges settings that arrived by another route than the store, such as the bus.
    package func accept(_ folder: SettingsFolder) { mirror.merge(folder, of: scope) }

    /// Records that the source of `accept` is unavailable.
    package func noteAway(_ error: any Error) { mirror.receive(.away(error)) }

    private func announceChanges() async {
        var reported: [Int: SettingValue] = [:]
        var logged: Set<SettingsTable.Problem> = []
        for await _ in changes() {
            let table = table.read(\.self)
            for problem in table.problems where !logged.contains(problem) {
                logger.warning(
                    "invalid stored setting", metadata: ["key": "\(problem.key)", "reason": "\(problem.reason)"])
            }
            logged = Set(table.problems)
            for (index, callback) in callbacks.withLock({ $0 }).enumerated() {
                guard let value = table.values[callback.key], reported.updateValue(value, forKey: index) != value else {
                    continue
                }
                await callback.body(value)
            }
        }
    }

    private func keepSnapshot() async {
        guard let snapshot else { return }
        var saved: SettingsFolder?
        func save() async {
            let contents = mirror.contents
            guard contents.freshness != .neverSynced, contents[scope] != saved else { return }
            saved = contents[scope]
            await snapshot.save(contents[scope])
        }
        for await _ in changes() { await save() }
        await save()
    }
}
