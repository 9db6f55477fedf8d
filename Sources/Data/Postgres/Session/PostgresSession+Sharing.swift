import ApusPrimitives

extension PostgresSession {
    /// The state that a session keeps for a database while it serves another.
    struct Parked {
        /// Identifies the database, and is nil once that is gone.
        weak var functions: StatefulFunctions?
        let server: ServerFacts
        var statements: PreparedStatements
        let appliedMigrations: [(group: String, name: String)]
    }

    /// Once this many parked databases have been deallocated, their prepared statements are dropped.
    private static let maxAbandoned: Int = 16
    /// `DISCARD ALL` would also drop the prepared statements, and cannot run in a transaction.
    private static let resets: [String] = [
        "SET SESSION AUTHORIZATION DEFAULT", "RESET ROLE", "RESET ALL", "SET client_encoding = 'UTF8'", "CLOSE ALL",
        "UNLISTEN *", "DISCARD TEMP", "SELECT pg_advisory_unlock_all()",
    ]

    /// Prepares the session for a job of `target`.
    func adopt(_ target: PostgresTarget) throws {
        try switchDatabase(to: target)
        if target.extensionSchemas.withLock({ $0 != server.extensionSchemas }) { try setUpAgain(target) }
    }

    /// Switches to another database with the same address. Only the first time takes round trips.
    private func switchDatabase(to target: PostgresTarget) throws {
        guard target.functions !== functions else { return }
        let profile: String = server.profile
        parked.append(
            Parked(functions: functions, server: server, statements: statements, appliedMigrations: appliedMigrations))
        let own: Parked? = parked.firstIndex { $0.functions === target.functions }.map { parked.remove(at: $0) }
        functions = target.functions
        notes = target.notes
        maxResultBytes = target.settings.maxResultBytes
        server = own?.server ?? ServerFacts()
        statements = own?.statements ?? PreparedStatements()
        appliedMigrations = own?.appliedMigrations ?? []
        givesUp = { [limit = target.settings.maxWait] in $0 > limit }
        guard own == nil else {
            if !isPooled {
                try queue(apart: server.profile == profile ? server.names : ["RESET ALL", server.settings])
            }
            return
        }
        if parked.count(where: { $0.functions == nil }) >= Self.maxAbandoned { try forgetStatements() }
        try setUpAgain(target)
    }

    private func setUpAgain(_ target: PostgresTarget) throws {
        if !isPooled { try run(command: "RESET ALL") }
        try setUp(target)
    }

    /// Queues the end of a transaction. A pooler must not get the session back with the state that a body has left in it.
    @discardableResult
    func queue(end command: String) throws -> PostgresReply {
        let reply: PostgresReply = try queue(command: command)
        if isPooled, mayHaveState { try queue(apart: Self.resets) }
        return reply
    }

    /// Queues the removal of the state that the last job may have left.
    func endJob() throws {
        if exchange(&mayHaveState, with: false), !isPooled { try queue(apart: Self.resets + [server.settings]) }
    }

    /// Queues commands in a transaction of their own, so that the rollback of the next one does not undo them.
    private func queue(apart commands: [String]) throws {
        for command in ["BEGIN"] + commands { try queue(command: command) }
        try queue(command: "COMMIT").isEssential = !isPooled
    }
}
