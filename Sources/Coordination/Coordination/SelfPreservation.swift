/// When to distrust silence: if many instances vanish at once, the network has more likely failed than all of them.
public struct SelfPreservation: Hashable, Sendable {
    /// The share of all instances that may vanish within `window`; 0...1.
    public var share = 0.15
    /// So many may vanish within `window`, whatever their share.
    public var minimum = 4
    public var window = Duration.seconds(60)
    /// How long to keep vanished instances before believing that they are gone.
    public var duration = Duration.seconds(300)

    public init() {}

    package func applies(toLosing count: Int, of total: Int) -> Bool {
        count > minimum && Double(count) > Double(total) * share
    }
}
