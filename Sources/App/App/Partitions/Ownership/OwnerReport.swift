/// The status that a process which can own partitions stores about itself in the `OwnerRoster`.
struct OwnerReport: Codable, Sendable, Equatable {
    /// A partition that the process runs, is taking over, or has just failed to take over.
    struct Holding: Codable, Sendable, Equatable {
        /// Nil unless the process runs the partition.
        var epoch: Int64?
        /// The reason why the process cannot serve it.
        var problem: String?
    }

    /// The name under which it holds leases. It is unique only within one control plane.
    let process: String
    let host: String
    /// Whether its control plane is embedded, so that it can see no other process.
    let isEmbedded: Bool
    /// Equal for all processes that share a control plane.
    var controlPlane: String = ""
    var partitions: [Int: Holding] = [:]

    var label: String { "\(process)@\(host)" }
}
