import ApusSecurity

/// The runs of one recurrence in one database, at the moment of a check.
package struct RecurringRuns: Sendable {
    /// Begins the names of the recurrences that the platform declares for itself.
    static let maintenancePrefix: String = "apus."
    package static let maintenanceKindPrefix: String = BackgroundTables.schedulePrefix + maintenancePrefix
    /// Follows the kind in the IDs of the runs of an interval.
    static let intervalInfix: String = "/every/"

    /// The SQL condition for the rows of `apus_workflows` that are runs of a recurrence.
    static var isRecurring: SQLQuery { "name LIKE \(BackgroundTables.schedulePrefix + "%")" }
    /// The SQL condition for the runs of `every`, which include those of the maintenance.
    package static var isOfInterval: SQLQuery {
        "id LIKE \(BackgroundTables.schedulePrefix + "%" + intervalInfix + "%")"
    }

    let kind: String
    let partition: Int?
    let worker: WorkflowWorker
    let now: Int64

    /// Returns the kind of job of a recurrence. Its name may be any text, but a kind has at most 255 bytes and no slash.
    package static func kind(of name: String) -> String {
        let kind: String = BackgroundTables.schedulePrefix + name.replacing("/", with: "%2F")
        return kind.utf8.count <= 255 ? kind : BackgroundTables.schedulePrefix + Secrets.digest(name)
    }

    func id(at time: Int64, infix: String = "/") -> String {
        "\(kind)\(infix)\(WallClock.text(milliseconds: time))\(partition.map { "/p\($0)" } ?? "")"
    }

    /// Returns the `FROM` and `WHERE` clauses for the runs. The range of years lets the primary key find them in any collation.
    func rows(infix: String = "/") -> SQLQuery {
        "FROM apus_workflows WHERE id > \(kind + infix + "0000") AND id < \(kind + infix + "9999") AND name = \(kind)"
    }

    func enqueue(_ id: String, for time: Int64, in sql: any SQLConnection) throws {
        try worker.replace(id, with: kind, input: time, delay: .zero, in: sql)
    }

    func supersede(_ id: String, in sql: any SQLConnection) throws {
        _ = try worker.cancel(id, reason: "superseded", in: sql)
    }
}
