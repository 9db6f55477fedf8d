/// Evaluates one canary. Its state is shared by all centers.
package struct ModelTrial: Equatable, Sendable, Codable {
    package enum Verdict: Equatable {
        case undecided
        case promote(String)
        case takeBack(String)
    }

    /// The maximum number of statistical tests. Each has an error rate of 0.05 %, so the total is at most 1 %.
    static let maxTests = 20
    /// How far the share of missing nodes in the canary group may exceed that in the rest.
    static let maxMissing = 0.25
    /// The missing share that is tolerated if both groups have it. A center's restart briefly counts nodes twice.
    static let maxMissingAlike = 0.4

    package let plan: TrialPlan
    /// The result of the latest test.
    package private(set) var finding = "waiting for outcomes"
    /// The peak number of nodes in each group.
    private var peakTrial = 0
    private var peakRest = 0
    private var looks = 0
    /// The number of canary outcomes that the next test needs.
    private var nextLook = 0.0
    private var hasLookedAfterMinimum = false

    init(_ plan: TrialPlan) { self.plan = plan }

    /// Returns whether the canary group lost clearly more nodes than the rest. An outage would affect both alike.
    package func isSilent(_ census: FleetCensus) -> Bool {
        Self.missing(census.trial, of: peakTrial) - Self.missing(census.rest, of: peakRest) > Self.maxMissing
    }

    /// - Parameters:
    ///   - age: how long the canary has run.
    ///   - silentFor: how long `isSilent` has held.
    mutating func evaluate(_ census: FleetCensus, age: Duration, silentFor: Duration) -> Verdict {
        let (trial, rest) = (census.trial, census.rest)
        (peakTrial, peakRest) = (max(peakTrial, trial.enrolled, trial.heard), max(peakRest, rest.enrolled, rest.heard))
        if trial.refusing * 2 > max(trial.heard, peakTrial / 2) {
            return .takeBack("\(trial.refusing) of its \(trial.heard) nodes rejected it")
        }
        if isSilent(census), silentFor >= plan.silence {
            return .takeBack(
                "its nodes went silent: \(trial.heard) of \(peakTrial) respond, and \(rest.heard) of \(peakRest) others"
            )
        }
        // Do not promote on the surviving nodes alone, because the model may have stopped the missing ones.
        let (missing, missingOthers) = (Self.missing(trial, of: peakTrial), Self.missing(rest, of: peakRest))
        let isWhole =
            missing <= Self.maxMissing || missing <= min(missingOthers + Self.maxMissing / 2, Self.maxMissingAlike)
        let mayPromote = age >= plan.minDuration && isWhole
        if isDue(trial, rest, mayPromote: mayPromote) {
            let excess = trial.excess(over: rest)
            (looks, nextLook) = (looks + 1, trial.outcomes * 1.25)
            hasLookedAfterMinimum = hasLookedAfterMinimum || mayPromote
            finding =
                "\(Self.percent(trial.errorRate)) errors on \(trial.nodes) canary nodes, \(Self.percent(rest.errorRate)) on "
                + "\(rest.nodes) others; the difference is \(Self.percent(excess.lowerBound)) to \(Self.percent(excess.upperBound))"
            if excess.lowerBound > 0 { return .takeBack("it is worse: \(finding)") }
            if excess.upperBound < plan.margin, mayPromote { return .promote("it is not worse: \(finding)") }
        }
        return age >= plan.maxDuration || looks == Self.maxTests ? .takeBack("still undecided: \(finding)") : .undecided
    }

    private func isDue(_ trial: TrialGroup, _ rest: TrialGroup, mayPromote: Bool) -> Bool {
        guard min(trial.nodes, rest.nodes) >= plan.minNodes,
            min(trial.outcomes, rest.outcomes) >= Double(plan.minOutcomes)
        else { return false }
        if mayPromote { return !hasLookedAfterMinimum || trial.outcomes >= nextLook }
        // Tests before promotion is possible are further apart, and may use only half of `maxTests`.
        return looks < Self.maxTests / 2 && trial.outcomes >= nextLook * 1.6
    }

    private static func missing(_ group: TrialGroup, of peak: Int) -> Double {
        let peak = max(peak, group.enrolled, group.heard)
        return peak == 0 ? 0 : 1 - Double(group.heard) / Double(peak)
    }

    private static func percent(_ share: Double) -> String { "\((share * 1_000).rounded() / 10) %" }
}
