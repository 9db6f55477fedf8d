/// Thresholds for keeping vanished instances: if many vanish together, a network fault is likelier than their failure.
public struct SelfPreservation: Hashable, Sendable {
    /// The share of all instances that may vanish within `window`; 0...1.
    public var share = 0.15
    /// The number of instances that may vanish within `window` regardless of `share`.
    public var minimum = 4
    public var window = Duration.seconds(60)
    /// How long to keep vanished instances before treating them as gone.
    public var duration = Duration.seconds(300)

    public init() {}

    package func applies(toLosing count: Int, of total: Int) -> Bool {
        count > minimum && Double(count) > Double(total) * share
    }
}
