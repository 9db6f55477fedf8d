/// The metric or condition that a symptom concerns.
package enum Signal: String, CaseIterable, Codable, Sendable {
    /// The share of calls that fail.
    case errors
    /// The mean duration of a call, raised to 250 ms if one call in twenty takes longer than that.
    case latency
    /// The mean wait for a connection to a database.
    case connections
    case cpu
    case memory
    /// The instance fails its probe, is paused, or does not get ready.
    case down
    /// The instance has just exited unexpectedly, or was killed.
    case crashed
    /// The instance has stopped sending telemetry.
    case silent
    /// The instance's wall clock is wrong.
    case clock

    /// Whether the signal can propagate from a service to its callers.
    var travels: Bool { self == .errors || self == .latency }

    /// Whether the service still works, though it is slow or busy.
    var isDegradation: Bool { self == .latency || self == .cpu || self == .memory }
}

/// A signal that is currently abnormal at one place.
package struct Symptom: Hashable, Sendable, CustomStringConvertible {
    /// The state of the newest sample. A symptom outlasts its last bad sample, so a flapping fault is one symptom.
    package enum Course: Sendable {
        /// The newest sample is bad.
        case fresh
        /// The newest sample is bad, and the next one is overdue.
        case stale
        /// The newest sample is good.
        case fading
    }

    package var signal: Signal
    /// Where it was measured.
    package var place: Place
    /// The service that was called; nil if the symptom concerns `place` itself.
    package var peer: String?
    /// The start of the symptom, in Unix milliseconds.
    package var since: Int64
    /// The detector's confidence, from 0 to 1.
    package var confidence: Double
    /// The measurements behind the symptom, as text.
    package var detail: String
    package var course = Course.fresh
    /// The other instances of its service whose recent samples are about as bad, whether or not they have a symptom yet.
    package var sharedWith: [Place] = []

    package init(
        _ signal: Signal, at place: Place, peer: String? = nil, since: Int64, confidence: Double = 1,
        detail: String = ""
    ) {
        (self.signal, self.place, self.peer) = (signal, place, peer)
        (self.since, self.confidence, self.detail) = (since, confidence, detail)
    }

    package var description: String {
        let calls = peer.map { "calls from \(place) to \($0)" } ?? "calls served by \(place)"
        let what =
            switch signal {
            case .errors: "\(calls) fail"
            case .latency: "\(calls) are slow"
            case .connections: "the database connections of \(place) are exhausted"
            case .cpu: "\(place) uses more CPU"
            case .memory: "\(place) uses more memory"
            case .down: "\(place) is not ready"
            case .crashed: "\(place) has crashed"
            case .silent: "\(place) sends no telemetry"
            case .clock: "the clock of \(place) is off"
            }
        return detail.isEmpty ? what : "\(what) (\(detail))"
    }

    var weight: Double { (signal.isDegradation ? 1 : 2) * (0.5 + confidence / 2) }
}
