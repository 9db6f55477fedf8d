public import Foundation

extension App {
    /// Is like `test(secrets:variables:faking:logLevel:_:)`, with a wall clock that begins at `date` instead of the current time.
    public static func test(
        startingAt date: Date, secrets: [Secret: String] = [:], variables: [VariableValue] = [],
        faking fakes: [Fake] = [],
        logLevel: Logger.Level = .warning, _ body: (TestApp) async throws -> Void
    ) async throws {
        try await TestClock.$startMilliseconds.withValue(Int64((date.timeIntervalSince1970 * 1_000).rounded())) {
            try await test(secrets: secrets, variables: variables, faking: fakes, logLevel: logLevel, body)
        }
    }
}
