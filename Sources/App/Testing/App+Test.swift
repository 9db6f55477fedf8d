extension App {
    /// Runs the application for the duration of `body`, without sockets, on databases in memory and a manual clock.
    ///
    /// Each call has its own data, so tests can run in parallel. Each job of `every` has made its first run when `body` begins.
    ///
    /// If `APUS_TEST_DATABASE_URL` names a PostgreSQL database, each component has a temporary schema there instead.
    ///
    /// - Parameters:
    ///   - fakes: replace dependencies, `app.http`, and the handlers of methods for calls between components.
    ///   - logLevel: the attempts of sagas are logged only from `notice` down.
    /// - Throws: the error of `body`, a migration or `build`; `AppError` if the declarations are invalid, a service has
    ///   ended, a run has failed or is parked without `TestApp.allowFailures(of:)`, or a planned crash has not happened.
    public static func test(
        faking fakes: [Fake] = [], logLevel: Logger.Level = .warning, _ body: (TestApp) async throws -> Void
    ) async throws {
        try validate()
        var logger = Logger(label: name)
        logger.logLevel = logLevel
        try await TestDatabases.with(components, logger: logger) { databases in
            let harness = Harness(Self.self, on: databases, logger: logger)
            harness.script.replaceFakes(with: fakes)
            try await closing(harness.close) {
                try await harness.start(services: services)
                try await body(TestApp(harness: harness))
                await harness.stopServices()
                try harness.checkFailure()
                try await harness.checkRuns()
                try harness.script.checkCrashes()
            }
        }
    }
}
