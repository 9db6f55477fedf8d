public import Foundation

/// What an experiment found.
public struct ExperimentReport: Hashable, Codable, Sendable {
    public enum Verdict: String, Hashable, Codable, Sendable {
        /// The steady state held during the fault and after it.
        case held
        /// It broke, so the fault was ended; then it came back.
        case broke
        /// After the fault, it did not hold or a target was not ready.
        case notRecovered = "not recovered"
        /// It did not hold before the fault, so there was none.
        case notSteady = "not steady"
    }

    public struct Event: Hashable, Codable, Sendable, CustomStringConvertible {
        /// Since `began`.
        public let seconds: Double
        public let text: String

        public var description: String { String(format: "%7.1fs  ", seconds) + text }
    }

    public private(set) var version = 1
    public let name: String
    public let seed: UInt64
    public let fault: String
    public let targets: [String]
    public let began: Date
    public internal(set) var verdict = Verdict.notSteady
    /// Of all checks, during the fault.
    public internal(set) var rounds = 0
    public internal(set) var failedRounds = 0
    public internal(set) var events: [Event] = []

    init(_ experiment: Experiment, targets: [String]) {
        (name, seed, fault, began) = (experiment.name, experiment.seed, "\(experiment.fault)", .now)
        self.targets = targets
    }
}
