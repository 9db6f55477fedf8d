/// The pace and the bounds of a `CRDTStore`.
public struct CRDTStoreSettings: Sendable {
    /// The pause between two rounds with a peer that had nothing more to send.
    public var interval = Duration.milliseconds(200)
    /// After failures the pause doubles, up to this.
    public var maxInterval = Duration.seconds(5)
    /// For a peer's answer.
    public var timeout = Duration.seconds(10)
    /// The most keys in one answer to a peer, and so in one of its transactions; at least 1.
    public var pageKeys = 256
    /// An answer ends with the value that passes this many bytes.
    public var pageBytes = 512 * 1024
    /// A write that makes a value larger than this is refused. A merge is never refused.
    public var maxValueBytes = 2 * 1024 * 1024
    /// How long a key must be unchanged before what is dead in it is collected; at least three days, and the same at every
    /// place. A copy of the database that is older brings back what was removed since.
    public var grace = Duration.seconds(30 * 86_400)

    public init() {}
}
