extension App {
    /// Runs `test(faking:logLevel:_:)` with values for secrets. The others have their placeholders, or none if optional.
    public static func test(
        secrets: [Secret: String], faking fakes: [Fake] = [], logLevel: Logger.Level = .warning,
        _ body: (TestApp) async throws -> Void
    ) async throws {
        try await test(secrets: secrets, variables: [], faking: fakes, logLevel: logLevel, body)
    }

    /// Runs `test(secrets:faking:logLevel:_:)` with values for variables. The others have their defaults or placeholders.
    public static func test(
        secrets: [Secret: String] = [:], variables: [VariableValue], faking fakes: [Fake] = [],
        logLevel: Logger.Level = .warning, _ body: (TestApp) async throws -> Void
    ) async throws {
        try await SecretSource.withTestValues(secrets, variables: variables) {
            try await test(faking: fakes, logLevel: logLevel, body)
        }
    }
}

/// The value of a `Variable` in a test or an exploration.
public struct VariableValue: Sendable {
    let name: String
    let text: String
}

extension Variable {
    /// Returns a value for `App.test` or `ExplorationOptions.variables`. One outside the variable's range fails the start.
    public func set(to value: Value) -> VariableValue { VariableValue(name: name, text: value.variableText) }
}

extension SecretSource {
    static func withTestValues(_ secrets: [Secret: String], variables: [VariableValue], _ body: () async throws -> Void)
        async throws
    {
        let values: [(String, String)] = secrets.map { ($0.name, $1) } + variables.map { ($0.name, $0.text) }
        try await $testValues.withValue(Dictionary(values, uniquingKeysWith: min)) { try await body() }
    }
}
