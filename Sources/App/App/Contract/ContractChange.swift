package struct ContractChange: Hashable, Sendable {
    /// Whether both versions can run side by side, and either can follow the other.
    package let isCompatible: Bool
    /// Whole sentences. For an incompatible change, they say who is affected and what to do.
    package let message: String

    static func compatible(_ message: String) -> ContractChange {
        ContractChange(isCompatible: true, message: message)
    }

    static func incompatible(_ message: String) -> ContractChange {
        ContractChange(isCompatible: false, message: message)
    }
}

extension [ContractChange] {
    package var report: String {
        [(false, "Incompatible changes:"), (true, "Compatible changes:")].flatMap { isCompatible, heading -> [String] in
            let lines: [String] = filter { $0.isCompatible == isCompatible }.map { "- \($0.message)" }
            return lines.isEmpty ? [] : [heading] + lines
        }.joined(separator: "\n")
    }
}
