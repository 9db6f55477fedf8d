/// Turns evidence into a score that passes 0.5 once for each event, not once for each of its samples.
package struct AnomalyAlarm: Sendable {
    /// Samples after an alarm in which only `escalation` times its evidence raises another.
    static let quietSamples = 100
    static let escalation = 8.0
    private static let span = 3.0
    /// The evidence that scores 0.5.
    private static let threshold = 0.023

    private var last = (evidence: 0.0, quietFor: 0)
    private var evidence = 0.0

    package init() {}

    /// Whether the evidence is enough for an alarm, even if it is too soon for another.
    var isRaised: Bool { evidence >= Self.threshold }

    /// - Returns: 0 to 1, and 0 while the last alarm stands for the event.
    package mutating func score(_ newEvidence: Double) -> Double {
        evidence += (newEvidence - evidence) / Self.span
        if last.quietFor > 0 {
            last.quietFor -= 1
            guard evidence > last.evidence * Self.escalation else { return 0 }
        }
        if isRaised { last = (evidence, Self.quietSamples) }
        return evidence / (evidence + Self.threshold)
    }

    /// Whether a detector would have raised the alarm by itself.
    static func suffices(_ evidence: Double) -> Bool { evidence >= threshold }
}
