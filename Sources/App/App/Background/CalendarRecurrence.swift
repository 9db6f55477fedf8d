/// The times of `schedule`. Each has a run of its own, whose ID keeps instances with different clocks from repeating it.
///
/// Each expression stores the time of its last check, so that two versions can run side by side with different ones.
struct CalendarRecurrence: Recurrence {
    /// An instance that starts so soon after a time still runs it. Otherwise its check would hide that time from the
    /// instances that have been running, and whose own checks are a moment later.
    private static let graceMilliseconds: Int64 = 5_000

    private let calendar: CalendarSchedule
    /// The expression and the zone, as the application has written them.
    private let text: String

    init(_ expression: String, timeZone: String) throws {
        calendar = try CalendarSchedule(expression, timeZone: timeZone)
        text = "\(expression) \(timeZone)"
    }

    func owedTime(of runs: RecurringRuns, in source: any SQLConnection) throws -> Int64? {
        let checked: Int64 = try lastCheck(of: runs).read(in: source) ?? runs.now
        let unfinished: SQLQuery =
            "SELECT CAST(input AS BIGINT) \(runs.rows()) AND ended_at_ms IS NULL ORDER BY id DESC LIMIT 1"
        return try calendar.last(after: checked, until: runs.now) ?? source.queryValue(unfinished, as: Int64.self)
    }

    func enqueueDueRun(of runs: RecurringRuns, owed: Int64?, isFirstCheck: Bool, in sql: any SQLConnection) throws
        -> Int64
    {
        var checked: Int64 = try lastCheck(of: runs).read(in: sql) ?? runs.now
        if isFirstCheck, let handover = try takeOver(runs, in: sql) {
            checked = max(checked, handover - Self.graceMilliseconds)
        }
        try lastCheck(of: runs).write(runs.now, in: sql)
        if let time = [calendar.last(after: checked, until: runs.now), owed].compactMap({ $0 }).max() {
            try enqueue(time, of: runs, evenIfKnown: owed != nil, in: sql)
        }
        return calendar.first(after: runs.now) ?? .max
    }

    private func lastCheck(of runs: RecurringRuns) -> StoredTime { StoredTime(name: "\(runs.kind) \(text)") }

    /// Records that this expression is the last to have started, and returns the time until which another one was in force.
    ///
    /// The times before that were not missed, although the last check of this expression is older after a rollback.
    private func takeOver(_ runs: RecurringRuns, in sql: any SQLConnection) throws -> Int64? {
        let marker = StoredTime(name: "\(runs.kind)/\(text)")
        var times: [Int64] = []
        for row in try sql.query("SELECT name, started_at_ms FROM apus_jobs") {
            let name: String = try row.decode("name")
            guard name != marker.name, name != lastCheck(of: runs).name, name.hasPrefix(runs.kind) else { continue }
            let rest: Substring = name.dropFirst(runs.kind.count)
            if rest.hasPrefix("/") {
                try sql.execute("DELETE FROM apus_jobs WHERE name = \(name)")
                times.append(runs.now)
            } else if rest.hasPrefix(" "), rest.split(whereSeparator: \.isWhitespace).count == 6 {
                // With more words than five fields and a zone, it would belong to a schedule with a longer name.
                times.append(try row.decode("started_at_ms"))
            }
        }
        try marker.write(runs.now, in: sql)
        return times.max()
    }

    private func enqueue(_ time: Int64, of runs: RecurringRuns, evenIfKnown: Bool, in sql: any SQLConnection) throws {
        let id: String = runs.id(at: time)
        guard try evenIfKnown || runs.worker.status(of: id, in: sql) == nil else { return }
        // A job that is slower than its schedule must not fall behind without bound. The last parked run keeps the alert raised.
        let late: [String] = try sql.strings("SELECT id \(runs.rows()) AND due_at_ms <= \(runs.now) AND token = 0")
        let parked: [String] = try sql.strings("SELECT id \(runs.rows()) AND phase = 'stuck' ORDER BY id").dropLast()
        for old in late + parked where old < id { try runs.supersede(old, in: sql) }
        try runs.enqueue(id, for: time, in: sql)
    }
}
