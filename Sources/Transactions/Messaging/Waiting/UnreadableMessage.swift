/// Thrown by the handler of a `Subscriber` for a message that another version of the program may be able to read.
///
/// The message costs no attempt, its key waits for it, and it is offered to the other members of the group.
public struct UnreadableMessage: Error, CustomStringConvertible {
    /// The default of `maxWait`: 45 minutes.
    public static let defaultMaxWait: Duration = .seconds(45 * 60)

    public let description: String
    /// The time from its publication until the message becomes a dead letter.
    ///
    /// A subscriber that finds an older message waits a tenth of this time, so that a backlog can still reach another version.
    public let maxWait: Duration

    /// - Parameter maxWait: zero makes the message a dead letter immediately.
    public init(_ reason: String, maxWait: Duration = defaultMaxWait) {
        description = reason
        self.maxWait = maxWait
    }
}
