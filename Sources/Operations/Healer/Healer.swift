package import ApusConsole
import ApusCoordination
package import ApusDeployment
package import ApusHealing
import ApusObservability
import ApusPrimitives
import ApusStorage
import ApusTelemetryStore
package import Logging

/// Finds root causes in a console's sources, and runs playbooks; see docs/guides/operations/healing.md.
///
/// ```swift
/// let healer = try Healer(.ask, joining: &sources, deployment: supervisor, folder: "data/healer", logger: logger)
/// try sources.addAlerts(rules: rules.withHealer(), routing: routing, folder: "data/alerts", logger: logger)
/// let services: [any Service] = [ConsoleServer(sources, logger: logger), healer]
/// ```
package final class Healer: Sendable {
    struct Stories {
        /// The incidents that are still in the ledger.
        var current: [Incident] = []
        var finished: [Incident] = []
    }

    static let author = "healer"

    let level: HealingLevel
    let currentPlaybooks: Locked<[Playbook]>
    let telemetry: TelemetryStore
    let ledgers: LedgerStore
    /// The store for the ledger if the console has no control plane.
    let ownStore: EmbeddedStore?
    let directory: ServiceDirectory?
    let runner: StepRunner
    let log: HealerLog
    let logger: Logger
    let stories = Locked(Stories())
    let isTelemetryLate: Locked<Bool> = Locked(false)

    /// Creates a healer, and adds its pages and its change timeline entries to `sources`.
    ///
    /// - Parameters:
    ///   - deployment: without one, nothing is restarted, scaled or deployed.
    ///   - folder: the directory for its audit log and detectors, and for its state if `sources` has no store.
    /// - Throws: `HealerError` if `sources.telemetry` is nil or the directory is unusable.
    package init(
        _ level: HealingLevel, playbooks: [Playbook] = Playbook.standard, joining sources: inout ConsoleSources,
        deployment: (any Deployment)? = nil, folder: String, logger: Logger
    ) throws(HealerError) {
        let logger: Logger = logger.lateBound
        guard let telemetry = sources.telemetry else { throw HealerError("a healer needs a console with telemetry") }
        (self.level, self.telemetry, self.logger) = (level, telemetry, logger)
        currentPlaybooks = Locked(playbooks)
        log = try HealerLog(folder: folder, logger: logger)
        if let store = sources.store {
            (ledgers, ownStore, directory) = (
                LedgerStore(store: store), nil, ServiceDirectory(store: store, logger: logger)
            )
        } else {
            let store: EmbeddedStore
            do {
                store = try EmbeddedStore(directory: "\(folder)/state")
                try log.installation.add([.directory("state")])
            } catch {
                throw HealerError("cannot open \(folder)/state: \(ErrorText.describe(error))")
            }
            (ledgers, ownStore, directory) = (LedgerStore(store: store), store, nil)
        }
        let changeManager = ChangeManager(sources, author: Self.author, logger: logger)
        runner = StepRunner(deployment: deployment, registry: ledgers.store, changeManager: changeManager)
        let section = IncidentsSection(healer: self)
        sources.additions.sections.append(section)
        sources.additions.auditSources.append(section)
    }

    /// The last hundred incidents, newest first.
    package var incidents: [Incident] {
        let stories = stories.withLock { $0 }
        let finished = stories.finished.filter { old in !stories.current.contains { $0.number == old.number } }
        return (stories.current + finished).sorted { $0.number > $1.number }
    }

    /// Approves or rejects an `Incident.question`, regardless of which healer asked it.
    ///
    /// - Returns: false if that question is no longer open.
    /// - Throws: the errors of the store.
    package func answer(_ question: Int, approves: Bool, by person: String) async throws -> Bool {
        for _ in 0..<3 {
            guard let (before, revision) = try await ledgers.read(unlessAt: nil) else { break }
            var ledger = before
            guard ledger.answer(question, approves: approves, by: person, at: now) else { break }
            guard try await ledgers.write(ledger, finished: [], over: revision) != nil else { continue }
            stories.withLock { [ledger] in $0.current = ledger.incidents }
            await log.record(ledger.incidents, after: before.incidents)
            return true
        }
        return false
    }

    var playbooks: [Playbook] { currentPlaybooks.withLock { $0 } }

    var now: Int64 { telemetry.nowUnixNanoseconds / 1_000_000 }
}
