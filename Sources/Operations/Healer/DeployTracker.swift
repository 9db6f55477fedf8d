import ApusDeployment
import ApusHealing
import Foundation

/// Turns the revisions of a deployment's services into changes that can be rolled back.
struct DeployTracker {
    /// The `Change.handle` of a deploy.
    struct Handle: Codable {
        let service: String
        let revision: String
        let previousRevision: String
    }

    private struct Record {
        var service: DeployedService
        /// When the revision changed, and what it was before.
        var deploy: (time: Int64, replaced: String)?
    }

    private var records: [Record] = []

    var changes: [Change] {
        records.compactMap { record in
            guard let time = record.deploy?.time else { return nil }
            let service: DeployedService = record.service
            let handle: Data? = service.previousRevision.flatMap {
                try? JSONEncoder.sorted.encode(
                    Handle(service: service.name, revision: service.revision, previousRevision: $0))
            }
            return Change(
                .deploy, of: service.name, by: "the deployment", at: time,
                handle: handle.map { String(decoding: $0, as: UTF8.self) })
        }
    }

    mutating func update(_ services: [DeployedService], at now: Int64) {
        let known: [String: Record] = Dictionary(records.map { ($0.service.name, $0) }) { first, _ in first }
        records = services.map { service in
            guard let before = known[service.name] else { return Record(service: service) }
            guard before.service.revision != service.revision else {
                return Record(service: service, deploy: before.deploy)
            }
            // A rollback is no suspect: rolling it back would deploy the bad revision again.
            let isRollback: Bool =
                before.deploy.map { now - $0.time <= Diagnosis.changeWindow } == true
                && [before.deploy?.replaced, before.service.previousRevision].contains(service.revision)
            return Record(service: service, deploy: isRollback ? nil : (now, before.service.revision))
        }
    }
}
