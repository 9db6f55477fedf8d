public import ApusFleet

/// The status of a device or a node.
public struct UplinkStatus: Sendable, Equatable {
    /// Whether there is a connection to the tier above.
    public let isConnected: Bool
    /// Why the last connection or upload failed; nil after one that worked.
    public let problem: String?
    /// The version of the model that runs here.
    public let model: Int?
    /// The most recent rejection of a model; nil again once a model is accepted.
    public let rejection: ModelRejection?
    /// The number of reports that the tier above has not acknowledged.
    public let queued: Int
    /// The number of reports that `QueueOverflow.dropOldest` has dropped since the start.
    public let dropped: Int
    /// Whether the last write of a report or of the settings failed because the disk was full.
    public let isDiskFull: Bool
}
