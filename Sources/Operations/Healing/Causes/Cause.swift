/// A possible explanation of symptoms.
package struct Cause: Hashable, Codable, Sendable, CustomStringConvertible {
    package enum Kind: String, CaseIterable, Codable, Sendable {
        case service, instance
        /// A live setting, or a file of the config center.
        case setting
        /// A gateway's file in the config center.
        case route
        /// A staged rollout of a file.
        case canary
        /// A new revision of a service.
        case deploy
    }

    package var kind: Kind
    /// The name of the service or the instance, or what was changed.
    package var subject: String
    /// The service in which the symptoms originate.
    package var service: String
    /// The signals that are bad for that service, as measured by itself and by its callers.
    package var signals: [Signal]
    /// The score relative to the top cause, which has 1. It ranks causes, but is not a probability.
    package var score: Double
    package var reasons: [String]
    /// The ID of an example trace.
    package var traceID: String?
    /// The `Change.handle`, if the cause is a change.
    package var handle: String?
    /// The `Change.obstacle`, if the cause is a change.
    package var obstacle: String?
    /// The `Change.time`, if the cause is a change.
    package var changedAt: Int64?

    package var description: String { "the \(kind.rawValue) \(subject)" }
}
