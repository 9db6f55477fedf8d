import ApusCoordination
import ApusDeployment
import ApusHealing
import ApusJSON

/// Turns the revisions of a deployment's services into changes that can be rolled back.
struct DeployTracker {
    struct Handle: Codable {
        let service: String
        let revision: String
        let previousRevision: String
    }

    private struct Record {
        var service: DeployedService
        /// When the revision changed, what it was before, and the breaking migrations that were known until then.
        var deploy: (time: Int64, replaced: String, migrations: [BreakingMigrations])?
    }

    private var records: [Record] = []
    private var migrations: [BreakingMigrations] = []

    var changes: [Change] {
        records.compactMap { record in
            guard let time = record.deploy?.time else { return nil }
            let service: DeployedService = record.service
            var change = Change(.deploy, of: service.name, by: "the deployment", at: time)
            if let label = breakingMigration(since: record) {
                change.obstacle =
                    "the earlier revision of \(service.name) cannot start after the breaking migration \(label); "
                    + "deploy a fix, or restore a backup"
            } else if let previous = service.previousRevision {
                let handle = Handle(service: service.name, revision: service.revision, previousRevision: previous)
                change.handle = try? String(decoding: JSONCoding.encode(handle), as: UTF8.self)
            }
            return change
        }
    }

    /// - Parameter current: must have been read before `services`, so that no migration seems older than its deploy. Nil if unknown.
    mutating func update(_ services: [DeployedService], migrations current: [BreakingMigrations]? = nil, at now: Int64)
    {
        let earlier: [BreakingMigrations] = migrations
        migrations = current ?? earlier
        let known: [String: Record] = Dictionary(records.map { ($0.service.name, $0) }) { first, _ in first }
        records = services.map { service in
            guard let before = known[service.name] else { return Record(service: service) }
            guard before.service.revision != service.revision else {
                return Record(service: service, deploy: before.deploy)
            }
            // A rollback is never a suspect, because reverting it would deploy the bad revision again.
            let isRollback: Bool =
                before.deploy.map { now - $0.time <= Diagnosis.changeWindow } == true
                && [before.deploy?.replaced, before.service.previousRevision].contains(service.revision)
            return Record(service: service, deploy: isRollback ? nil : (now, before.service.revision, earlier))
        }
    }

    /// Returns a breaking migration applied since the deploy. One that matches no service counts for every deploy.
    private func breakingMigration(since record: Record) -> String? {
        for entry in migrations
        where entry.concerns(record.service.name) || !records.contains(where: { entry.concerns($0.service.name) }) {
            let before: BreakingMigrations? = record.deploy?.migrations.first {
                $0.application == entry.application && $0.component == entry.component
            }
            if let label = entry.labels.first(where: { before?.labels.contains($0) != true }) {
                return "\(label) of \(entry.component)"
            }
        }
        return nil
    }
}
