public import ApusFleet

/// How a device or a node is doing.
public struct UplinkStatus: Sendable, Equatable {
    /// Whether it is in touch with the tier above.
    public let isConnected: Bool
    /// Why the last connection or upload failed; nil after one that worked.
    public let problem: String?
    /// The version that judges here.
    public let model: Int?
    /// The last model that it refused, until it accepts one.
    public let refusal: ModelRefusal?
    /// Reports that the tier above has not acknowledged.
    public let queued: Int
    /// Reports that `QueueOverflow.dropOldest` has dropped since the start.
    public let dropped: Int
    /// Whether the last report or the last settings found no room.
    public let isDiskFull: Bool
}
