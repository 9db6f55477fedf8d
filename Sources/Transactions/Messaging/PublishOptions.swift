public import ApusPrimitives

/// How durably a published message is stored.
public enum Durability: Int, Comparable, Codable, Sendable {
    /// Given to the operating system: it survives a crash of the process, and is synced within a second.
    case written
    /// Synced to the broker's disk.
    case synced
    /// Synced by a majority of the replicas of a quorum queue. On a single server, the queue has one replica.
    case quorum

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// The options of a `publish`.
public struct PublishOptions: Hashable, Codable, Sendable {
    /// The behavior of `publish` when the broker's `maxPendingBytes` are already pending.
    public enum WhenBusy: String, Codable, Sendable {
        /// Waits until there is room, or the task is cancelled.
        case wait
        /// Throws `overloaded`.
        case refuse
    }

    /// The minimum durability. An engine that cannot provide it throws `unsupported`.
    public var durability: Durability
    public var whenBusy: WhenBusy
    /// If the topic has seen a greater token of this lock, `publish` throws `fenced` and publishes nothing.
    public var fencingToken: FencingToken?
    /// Only this group gets the messages.
    public var onlyGroup: String?

    public init(
        durability: Durability = .synced, whenBusy: WhenBusy = .wait, fencingToken: FencingToken? = nil,
        onlyGroup: String? = nil
    ) {
        (self.durability, self.whenBusy) = (durability, whenBusy)
        (self.fencingToken, self.onlyGroup) = (fencingToken, onlyGroup)
    }
}

/// The broker's acknowledgement of published messages.
public struct PublishReceipt: Hashable, Codable, Sendable {
    /// At least the durability that was requested.
    public var durability: Durability
    /// The offset of the first undelayed message; the others follow it. Nil unless the broker is a `ReplayableBroker`.
    public var offset: Int?

    package init(durability: Durability, offset: Int? = nil) { (self.durability, self.offset) = (durability, offset) }
}
