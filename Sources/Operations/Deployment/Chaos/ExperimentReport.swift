package import Foundation

/// The result of an experiment.
package struct ExperimentReport: Hashable, Codable, Sendable {
    package enum Verdict: String, Hashable, Codable, Sendable {
        /// The steady state held during the fault and after it.
        case held
        /// The steady state broke, so the fault was removed, and the steady state returned.
        case broke
        /// After the fault, the steady state did not hold or a target was not ready.
        case notRecovered = "not recovered"
        /// The steady state did not hold beforehand, so no fault was injected.
        case notSteady = "not steady"
    }

    package struct Event: Hashable, Codable, Sendable, CustomStringConvertible {
        /// The time since `began`.
        package let seconds: Double
        package let text: String

        package var description: String { String(format: "%7.1fs  ", seconds) + text }
    }

    package private(set) var version = 1
    package let name: String
    package let seed: UInt64
    package let fault: String
    package let targets: [String]
    package let began: Date
    package internal(set) var verdict = Verdict.notSteady
    /// The number of rounds of checks during the fault.
    package internal(set) var rounds = 0
    package internal(set) var failedRounds = 0
    package internal(set) var events: [Event] = []

    init(_ experiment: Experiment, targets: [String]) {
        (name, seed, fault, began) = (experiment.name, experiment.seed, "\(experiment.fault)", .now)
        self.targets = targets
    }
}
