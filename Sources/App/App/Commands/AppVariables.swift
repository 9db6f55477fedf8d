import ApusCoordination
import ApusPrimitives
import Foundation

/// The environment variables of an application's process, without those that Kubernetes sets for its services.
public struct AppVariables: Sendable {
    @TaskLocal private static var replacement: AppVariables?

    /// The variables that commands read: those of the process, except within `apply`.
    public static var current: AppVariables { replacement ?? AppVariables(ProcessInfo.processInfo.environment) }

    /// The exact values, by name.
    public var values: [String: String]

    /// Creates the variables from an environment, and drops those that Kubernetes sets for its services.
    public init(_ values: [String: String] = [:]) { self.values = ServiceLinks.removed(from: values) }

    /// The value without surrounding white space, or nil if nothing is left.
    public subscript(name: String) -> String? {
        values[name].map { $0.trimmingCharacters(in: .whitespacesAndNewlines) }.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Returns a switch, such as 1, 0, on or off, or nil if it is not set. It throws `AppError.invalid` for other text.
    public func flag(_ name: String) throws -> Bool? {
        guard let text = self[name] else { return nil }
        guard case .bool(let isOn)? = SettingValue(text, like: false) else {
            throw AppError.invalid("\(name): '\(text)' is neither 1 nor 0")
        }
        return isOn
    }

    /// Returns a whole number, or nil if it is not set. It throws `AppError.invalid` for one outside `range`.
    public func number(_ name: String, in range: ClosedRange<Int>) throws -> Int? {
        guard let text = self[name] else { return nil }
        if let number = Int(text), range.contains(number) { return number }
        throw AppError.invalid("\(name): '\(text)' is not a number from \(range.lowerBound) to \(range.upperBound)")
    }

    /// Returns the items that commas separate, including empty ones; none if it is not set.
    public func list(_ name: String) -> [String] {
        self[name]?.components(separatedBy: ",").map { $0.trimmingCharacters(in: .whitespaces) } ?? []
    }

    /// Runs `body` with these as the `current` variables, for a command that has flags in place of some.
    public func apply<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        try await Self.$replacement.withValue(self) { try await body() }
    }
}
