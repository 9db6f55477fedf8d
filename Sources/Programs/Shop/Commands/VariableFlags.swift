import ApusApp
import ArgumentParser

/// Flags that stand for variables, so that the rest of the shop reads only variables.
protocol VariableFlags: ParsableArguments {
    /// A flag, its variable, and its value if it is given.
    typealias Binding = (flag: String, variable: String, value: String?)

    var bindings: [Binding] { get }
    /// Changes the variables further, after the flags have been set.
    func adjust(_ variables: inout AppVariables) throws
}

extension VariableFlags {
    var bindings: [Binding] { [] }

    func adjust(_ variables: inout AppVariables) {}

    /// Runs `body` with the flags in the current variables.
    func apply(_ body: () async throws -> Void) async throws {
        let variables: AppVariables = try variables()
        do { try await variables.apply(body) } catch { throw namingFlags(in: error) }
    }

    /// Returns the current variables, overridden by the flags.
    func variables() throws -> AppVariables {
        var variables: AppVariables = .current
        // This error must name the new variables, so it is thrown before `namingFlags` could replace them.
        try RenamedVariables.reject(in: variables)
        for (flag, variable, value) in bindings {
            guard let value else { continue }
            if value.allSatisfy(\.isWhitespace) { throw AppError.invalid("\(flag): the value is empty") }
            variables.values[variable] = value
            variables.values["\(variable)_FILE"] = nil
        }
        try adjust(&variables)
        return variables
    }

    /// Returns an error that names each setting by its flag, unless the operator has used the variable.
    func namingFlags(in error: any Error) -> any Error {
        let current: AppVariables = .current
        var flags: [Substring: String] = [:]
        for (flag, variable, value) in bindings where value != nil || !current.isSet(variable) {
            flags[variable[...]] = flag
        }
        let text: String = "\(error)".replacing(/[A-Z][A-Z_]+/) { flags[$0.output] ?? String($0.output) }
        guard text != "\(error)" else { return error }
        let isInvalid: Bool = error is ValidationError || (error as? AppError)?.isInvalidSetting == true
        return isInvalid ? AppError.invalid(text) : AppError(text, cause: error)
    }
}

extension AppVariables {
    /// Returns whether a variable has a value, or a file with one.
    func isSet(_ name: String) -> Bool { self[name] != nil || self["\(name)_FILE"] != nil }
}
