extension App {
    /// Starts this version from each state that an earlier one has recorded, lets it finish the open work, and runs a check.
    ///
    ///     try await Tickets.resume(from: "Recordings/1.json") { app in
    ///         let bookings = try await app.count(Bookings.self, "bookings")
    ///         #expect(try await app.count(Mailer.self, "mails") == bookings)
    ///     }
    ///
    /// A state fails if the start or a migration fails, if a saga or workflow stays open, if an event is not handled, or if the
    /// check fails. The runs have no faults, and never change the file. They happen in child processes, as those of `explore`.
    ///
    /// - Parameters:
    ///   - path: a file that `ExplorationOptions.recording` has written. A relative path begins in the current directory.
    ///   - options: only `timeLimit`, `workers`, `replay`, `startDate`, `secrets`, `variables` and `fakes` apply.
    ///   - scenario: runs in each state before the check, for example to send the signal that a workflow waits for.
    ///   - check: must hold in every state, including those in which the recorded scenario had not begun.
    /// - Throws: `ExplorationFailure` with the first state that fails; `AppError` for a missing or damaged file, and for invalid
    ///   declarations or options.
    @discardableResult
    public static func resume(
        from path: String, _ options: ExplorationOptions = ExplorationOptions(), fileID: String = #fileID,
        line: Int = #line, _ scenario: @escaping @Sendable (ExploredApp) async throws -> Void = { _ in },
        check: @escaping @Sendable (ExploredApp) async throws -> Void
    ) async throws -> ExplorationReport {
        try validate()
        // One process takes all recorded partitions.
        return try await SimulatedSystem(Self.self, partitions: 1)
            .explore(options, resuming: path, fileID: fileID, line: line, scenario, check: check)
    }
}
