package import NIOCore

/// The time for which a server discards input after it has rejected a request, with the defaults of nginx.
///
/// Many clients read the response only when they have sent the whole body. Closing earlier gives them a broken pipe.
package enum LingeringClose {
    /// The longest silence of a client that still sends; nginx's `lingering_timeout`.
    package static let maxSilence: TimeAmount = .seconds(5)
    /// The limit on the whole time; nginx's `lingering_time`.
    package static let maxTime: TimeAmount = .seconds(30)

    /// Returns when to close unless more input arrives.
    package static func deadline(afterInputAt now: NIODeadline, respondedAt start: NIODeadline) -> NIODeadline {
        min(now + maxSilence, start + maxTime)
    }
}
