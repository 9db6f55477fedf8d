import ApusCoordination
import ApusKV
import ApusPostgres
import ApusPostgresBroker
import ApusPostgresStore
import ApusPrimitives
import ApusRuntime
import Foundation
import ServiceLifecycle

/// Carries the events and settings of earlier engines to those of this process: at its start, and later whatever was still in use.
struct EngineTransfer: Service {
    /// The revision of a control plane rises only by writes.
    static let maxRevisionWrites: Int64 = 100_000

    let settings: RuntimeSettings
    let engines: PostgresEngines
    let local: LocalEngines
    /// The broker of the process, if that is not PostgreSQL.
    let successor: (any MessageBroker)?

    /// Throws if an `App` would run on a store or broker of its own while its server has the events and settings.
    static func checkLocalEngines(_ layout: DataLayout, settings: RuntimeSettings, data: AppData) async throws {
        let isApp: Bool = settings.data.prefersPostgresEngines || !settings.components.isEmpty
        guard isApp, settings.broker == nil || settings.controlPlane == nil,
            let location = settings.instances.flatMap({ data.databases(of: $0.component) }).first?.location,
            let server = try await EngineMove(layout, at: location, like: settings.data).server()
        else { return }
        let setting: String = settings.data.database == nil ? layout.terms.databaseSetting : "APUS_STATELESS=1"
        throw AppError("the events and settings have moved to \(server); set \(setting)")
    }

    /// Carries all that can be carried. Call it before anything is served or relayed.
    ///
    /// - Parameter store: the store of the process.
    /// - Throws: `AppError` if the process would run on stale settings, strand events, or share no store with others.
    func start(store: any CoordinationStore) async throws {
        try await checkMarks()
        if try await engines.value(of: .origin) != nil {
            try await EngineMove(layout, at: settings.data.location, like: settings.data, logger: local.logger)
                .completeOrThrow(leaseSeconds: settings.host.leaseTTLSeconds)
        }
        if successor == nil, try await engines.value(of: .broker) != nil {
            throw switchError(.broker, to: "RabbitMQ", "BROKER_URL", "let its queues run empty")
        }
        if settings.controlPlane == nil { try await takeStore() } else { try await leaveStore(for: store) }
        for log in local.logs { try await local.carry(log, into: engines) }
        guard let successor else { return }
        if try await engines.value(of: .broker) == nil { try await engines.set(.broker, to: "") }
        try await engines.broker.drain(into: successor)
    }

    func run() async throws {
        try await runUntilShutdown {
            async let _ = PeriodicWork(name: "carrying events", pause: { .seconds(5) }, logger: local.logger) {
                try await carryLateEvents()
            }.run()
            try await watchMarks()
        }
    }

    /// Throws once a mark stops this process. One that was starting or paused during a switch was not registered, and must not go on.
    private func watchMarks() async throws {
        let marks: [String] = stoppingMarks.map(\.rawValue)
        let subject = SharedPoll.Subject(
            location: settings.data.location, namespace: layout.enginesSchema, database: engines.database)
        var mayBeSet: Bool = true
        while let poll = layout.poll {
            if mayBeSet { do { try await checkMarks() } catch is SQLError {} }
            mayBeSet = await poll.mayHold(in: subject) {
                "EXISTS (SELECT FROM \(raw: $0).apus_transfers WHERE name IN (\(list: marks)))"
            }
            try Task.checkCancellation()
        }
    }

    /// Takes the logs that other processes have released, and what they have published to PostgreSQL.
    func carryLateEvents() async throws {
        for log in local.logs where local.isWritable(log) { try await local.carry(log, into: engines) }
        guard let successor else { return }
        try await engines.broker.releaseDelayed()
        try await engines.broker.drain(into: successor)
    }

    /// Returns whether `condition` became true in time.
    static func poll(for limit: Duration, _ condition: () async throws -> Bool) async throws -> Bool {
        let end: ContinuousClock.Instant = .now + limit
        while try await !condition() {
            guard ContinuousClock.now < end else { return false }
            try await Task.sleep(for: .milliseconds(250))
        }
        return true
    }

    private var layout: DataLayout { local.layout }

    /// The marks with which this process must not run.
    private var stoppingMarks: [PostgresEngines.Mark] {
        guard settings.controlPlane != nil else { return [.moved, .store] }
        // With both other engines, the process needs nothing that a move takes from here.
        return successor == nil ? [.moved] : []
    }

    private func checkMarks() async throws {
        if stoppingMarks.contains(.moved), let location = try await engines.value(of: .moved) {
            throw AppError("the events and settings have moved to \(location); change \(layout.terms.databaseSetting)")
        }
        guard stoppingMarks.contains(.store), try await engines.value(of: .store) != nil else { return }
        throw switchError(
            .store, to: "a control plane", layout.terms.controlPlaneSetting, "note the settings changed since")
    }

    private func switchError(_ mark: PostgresEngines.Mark, to engine: String, _ variable: String, _ step: String)
        -> AppError
    {
        AppError(
            "this application has switched to \(engine): set \(variable); or, to return to PostgreSQL, \(step), stop all "
                + "processes, and run DELETE FROM \(layout.enginesSchema).apus_transfers WHERE name = '\(mark.rawValue)'"
        )
    }

    private func takeStore() async throws {
        if let revision = try await engines.value(of: .copied).flatMap({ Int64($0) }) {
            // The control plane has given out fencing tokens in the meantime.
            try await engines.store.advance(to: Revision(revision + Revision.restoreBump))
            try await engines.set(.copied, to: nil)
        }
        // Another replica on the same directory may be carrying it.
        let timeout: Duration = .seconds(settings.host.leaseTTLSeconds)
        guard try await !Self.poll(for: timeout, { try await local.carry(DataDirectory.registry, into: engines) })
        else {
            return
        }
        throw AppError("another process is using \(local.directory.path) with its own registry; stop it first")
    }

    /// Throws while a process uses the store on PostgreSQL, since both could then own a partition, a lock or a saga.
    private func leaveStore(for successor: any CoordinationStore) async throws {
        guard try await engines.value(of: .copied) == nil else { return }
        let variable: String = layout.terms.controlPlaneSetting
        guard try await engines.waitUntilUnused(leaseSeconds: settings.host.leaseTTLSeconds) else {
            throw AppError(
                "a process without \(variable) uses the store on PostgreSQL; stop them all, and then set \(variable)")
        }
        guard !settings.hasTemporaryControlPlane, let contents = try await engines.contents() else { return }
        // An unused store needs no control plane to respond.
        let reached: Revision =
            contents.revision > Revision(1) ? try await raise(successor, to: contents.revision) : .zero
        try await engines.set(.store, to: "")
        try await contents.merge(into: successor, leaseSeconds: Revocations.leaseSeconds(for: contents))
        try await engines.set(.copied, to: "\(reached)")
    }

    /// Keeps fencing tokens, which are revisions, from going back. Returns the revision that the store has reached.
    private func raise(_ store: any CoordinationStore, to revision: Revision) async throws -> Revision {
        let request = PutRequest(key: "apus/restored", value: .empty)
        while true {
            let reached: Revision = try await store.put(request).revision
            let gap: Int64 = revision.rawValue - reached.rawValue
            guard gap > 0 else { return reached }
            guard gap <= Self.maxRevisionWrites else {
                throw AppError(
                    "the control plane is \(gap) revisions behind PostgreSQL, so fencing tokens would go back; restore it from "
                        + "a snapshot with --bump-revision \(gap + Self.maxRevisionWrites) --mark-compacted")
            }
            try await withThrowingDiscardingTaskGroup { tasks in
                for _ in 0..<min(gap, 128) { tasks.addTask { _ = try await store.put(request) } }
            }
        }
    }
}
