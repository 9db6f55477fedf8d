import ApusCoordination
import ApusKV
import ApusPrimitives

/// A key below `apus/partitions/APPLICATION/`, by which a process owns a partition or offers to take one.
struct PartitionLease: Sendable {
    private static let prefix: String = "apus/partitions/"

    let application: String
    let process: String
    /// The number of the partition, or nil for a process on standby.
    let number: Int?

    /// Returns the owners of each application by partition, followed by its processes that own nothing.
    static func all(in store: any CoordinationStore) async throws -> [PartitionLease] {
        let leases: [PartitionLease] = try await store.list(prefix: Bytes(prefix)).kvs.compactMap { entry in
            let path: [Substring] = entry.key.text.trimmingPrefix(prefix).split(separator: "/")
            guard path.count == 3 else { return nil }
            let number: Int? = path[1] == "owners" ? Int(path[2]) : nil
            guard number != nil || path[1] == "candidates" else { return nil }
            return PartitionLease(application: String(path[0]), process: entry.value.text, number: number)
        }
        let owners: Set<String> = Set(leases.filter { $0.number != nil }.map(\.process))
        return leases.filter { $0.number != nil || !owners.contains($0.process) }.sorted { $0.rank < $1.rank }
    }

    private var rank: (String, Int, String) { (application, number ?? .max, process) }
}
