/// An owner of version 0.2.0 stored no generations, and may have received any of its slots in its last resharding.
extension PartitionSnapshot {
    var lacksGenerations: Bool { report != nil && report?.format == nil }

    mutating func deriveMissingGenerations() {
        guard lacksGenerations, let report else { return }
        for (slot, state) in states where state.isServed {
            generations[slot] = max(generation(of: slot), report.version)
        }
    }

    /// Stores the generations that were derived from the report, before a new owner replaces that.
    func storeDerivedGenerations(in control: any SQLDatabase) async throws {
        guard lacksGenerations else { return }
        try await control.transaction { try Self.write(generations: generations, $0) }
    }
}
