/// The parts that one kind of process in a cluster runs.
struct ClusterRole: Sendable {
    /// A process that owns partitions. Its mail instance keeps their events local, and responds to probes while it owns none.
    static let owner: ClusterRole = ClusterRole(name: "shop", parts: [.mail] + ShopPart.partitioned)

    let name: String
    /// The supervisor probes the instance of the first one.
    let parts: [ShopPart]

    static func only(_ part: ShopPart) -> ClusterRole { ClusterRole(name: part.rawValue, parts: [part]) }
}
