import ApusConfig
import ApusCoordination
import Foundation

/// The audit logs of the config center: files, schemas and grants.
struct FileHistory: AuditSource {
    private static let maximumNamespaces = 100
    private static let recordsOfANamespace = 200

    let name = "the config center"
    let config: ConfigManager

    func entries() async throws -> [AuditEntry] {
        let access = config.administrator("console")
        let files = Dictionary(try access.list().map { ($0.path.description, $0.path) }) { first, _ in first }
        let granted = try access.grants().flatMap(\.permissions.keys)
        let namespaces = Set(config.mirror.contents.applications.map(\.namespace) + granted + ["*", Gate.namespace])
        var entries: [AuditEntry] = []
        for namespace in namespaces.sorted().prefix(Self.maximumNamespaces) {
            entries += try await access.audit(of: namespace, limit: Self.recordsOfANamespace).map { record in
                AuditEntry(
                    time: Date(unixMilliseconds: record.unixMilliseconds), author: record.author,
                    action: record.action.rawValue + (record.version.map { " version \($0)" } ?? ""),
                    subject: record.subject, note: record.note, link: files[record.subject]?.link("file"),
                    namespace: namespace)
            }
        }
        return entries
    }
}
