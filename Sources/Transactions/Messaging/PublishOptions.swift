public import ApusPrimitives

/// How safe a published message is.
public enum Durability: Int, Comparable, Codable, Sendable {
    /// Given to the operating system: it survives a crash of the process, and is synced within a second.
    case written
    /// Synced to the broker's disk.
    case synced
    /// Synced by a majority of the replicas of a quorum queue, of which a single server has one.
    case quorum

    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

/// What a publisher asks for.
public struct PublishOptions: Hashable, Codable, Sendable {
    /// What happens when the broker's `maxPendingBytes` wait already.
    public enum WhenBusy: String, Codable, Sendable {
        /// Until there is room, or the task is cancelled.
        case wait
        /// With `overloaded`.
        case refuse
    }

    /// The least; an engine that cannot give it throws `unsupported`.
    public var durability: Durability
    public var whenBusy: WhenBusy
    /// Nothing is published, with `fenced`, if the topic has seen a greater token of this lock.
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

/// The broker's word that it has the messages.
public struct PublishReceipt: Hashable, Codable, Sendable {
    /// How safe they are: no less than was asked.
    public var durability: Durability
    /// Of the first that is not delayed; the others follow it. Nil where the broker is no `ReplayableBroker`.
    public var offset: Int?

    public init(durability: Durability, offset: Int? = nil) { (self.durability, self.offset) = (durability, offset) }
}
