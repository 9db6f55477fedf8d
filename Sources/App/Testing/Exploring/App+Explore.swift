extension App {
    /// Runs a scenario under every single fault at every point, then under repeated and combined ones, and checks each outcome.
    ///
    ///     try await Tickets.explore { app in
    ///         _ = try? await app.call(Bookings.book, BookingRequest(id: "1", seat: "A1"), as: "ada")
    ///     } check: { app throws in
    ///         #expect(try await app.count(Mailer.self, "mails") <= 1)
    ///     }
    ///
    /// Each component runs in a simulated process of its own, with the real runtime, in virtual time. Every run begins with empty
    /// databases. It also fails if a saga does not end, an event is not handled, code escapes the simulation, or the scenario does
    /// nothing. A pass prints one line, which names the parts of the application that never ran.
    /// With `ExplorationOptions.recording`, it records the states that a later version can `resume`.
    ///
    /// The runs happen in child processes, which execute the calling test up to this call. So keep that part short and repeatable,
    /// and do not expect the closures to change the test's variables. No run sees what another has left in static variables.
    /// It needs Linux and Swift Testing. A closure whose every `try` is inside an `#expect` needs `throws`, as above.
    ///
    /// - Parameters:
    ///   - scenario: uses the application while faults happen. A `Problem` of 500 or more after a fault only ends it. Once
    ///     a fault has cancelled a saga, only the check counts.
    ///   - check: runs after the faults have stopped and all work has ended. It fails by `#expect`, `#require` or an error.
    /// - Throws: `ExplorationFailure` with the fewest faults that cause it; `AppError` for invalid declarations or options,
    ///   and if the run of `APUS_REPLAY` passes.
    @discardableResult
    public static func explore(
        _ options: ExplorationOptions = ExplorationOptions(), fileID: String = #fileID, line: Int = #line,
        _ scenario: @escaping @Sendable (ExploredApp) async throws -> Void,
        check: @escaping @Sendable (ExploredApp) async throws -> Void
    ) async throws -> ExplorationReport {
        try validate()
        return try await SimulatedSystem(Self.self, partitions: options.partitions)
            .explore(options, resuming: nil, fileID: fileID, line: line, scenario, check: check)
    }
}
