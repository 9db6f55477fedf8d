import ApusPrimitives

/// The part of a service that a process calls; see `ServiceDirectory.restrict(_:to:)`.
public struct InstanceSubset: Hashable, Sendable {
    /// Only instances in this zone; nil for any.
    public var zone: String?
    /// Only instances with all of these tags.
    public var tags: Set<String>
    /// Only instances with all of these entries.
    public var metadata: [String: String]
    /// The maximum number of instances, at least 1; nil for all that match. Each directory picks its own by rendezvous
    /// hashing, so callers spread over a large service, and an instance that comes or goes replaces at most one.
    public var size: Int?
    /// Whether to use the other instances while no available one matches.
    public var fallsBack: Bool

    public init(
        zone: String? = nil, tags: Set<String> = [], metadata: [String: String] = [:], size: Int? = nil,
        fallsBack: Bool = true
    ) {
        self.zone = zone
        self.tags = tags
        self.metadata = metadata
        self.size = size
        self.fallsBack = fallsBack
    }

    /// Returns the instances of the subset, still ordered by ID.
    func select(from instances: [ServiceInstance], seed: UInt64) -> [ServiceInstance] {
        var chosen = instances.filter(matches)
        if chosen.isEmpty && fallsBack { chosen = instances }
        guard let size, size < chosen.count else { return chosen }
        let ranked = chosen.map { instance in
            var random = SeededRandom(seed: seed ^ UInt64(CRC32C.checksum(instance.id.utf8)))
            return (rank: instance.weight == 0 ? UInt64.max : random.next(), instance: instance)
        }
        return ranked.sorted { $0.rank < $1.rank }.prefix(max(size, 1)).map(\.instance).sorted { $0.id < $1.id }
    }

    private func matches(_ instance: ServiceInstance) -> Bool {
        (zone == nil || zone == instance.zone) && tags.isSubset(of: instance.tags)
            && metadata.allSatisfy { instance.metadata[$0.key] == $0.value }
    }
}
