import Foundation

/// NAB's scoring: Lavin and Ahmad, "Evaluating Real-time Anomaly Detection Algorithms", 2015, with the probation and
/// the sweep over all thresholds of its version 1.1.
public struct NABScorer {
    public struct Costs: Decodable, Sendable {
        /// The profile `standard`.
        public static let standard = Costs(tpWeight: 1, fpWeight: 0.11, fnWeight: 1)

        public let tpWeight, fpWeight, fnWeight: Double

        public init(tpWeight: Double, fpWeight: Double, fnWeight: Double) {
            (self.tpWeight, self.fpWeight, self.fnWeight) = (tpWeight, fpWeight, fnWeight)
        }
    }

    public struct Outcome {
        /// 0 for no detections, 100 for one at the first row of each window.
        public var score = 0.0
        /// Rows with at least this anomaly score are detections.
        public var threshold = Double.infinity
        public var windowsFound = 0
        public var falseAlarms = 0
    }

    private struct Row {
        let anomalyScore: Double
        /// The score before the costs are applied: above 0 within a window, and below 0 outside.
        let worth: Double
        let window: Int?
    }

    /// The rows after the probation, with the highest anomaly score first.
    private var rows: [Row] = []
    /// NAB's perfect score counts even windows within the probation, but those cannot be missed.
    private var windows = (all: 0, scored: 0)

    /// The first rows of a series, which are not scored.
    public static func probation(rows: Int) -> Int { min(Int(0.15 * Double(rows)), 750) }

    public init(_ series: [(scores: [Double], windows: [ClosedRange<Int>])]) {
        for (scores, labelled) in series {
            let probation = Self.probation(rows: scores.count)
            for row in probation..<scores.count {
                let last = labelled.lastIndex { $0.lowerBound <= row }
                let window = last.flatMap { labelled[$0].contains(row) ? windows.all + $0 : nil }
                let worth = last.map { Self.worth(of: row, since: labelled[$0]) } ?? -1
                rows.append(Row(anomalyScore: scores[row], worth: worth, window: window))
            }
            windows.all += labelled.count
            windows.scored += labelled.count { $0.upperBound >= probation }
        }
        rows.sort { $0.anomalyScore > $1.anomalyScore }
    }

    /// Returns the outcome of the single threshold that is best for all series together.
    public func best(_ costs: Costs) -> Outcome {
        var best = Outcome()
        sweep(costs) { if $0.score > best.score { best = $0 } }
        return best
    }

    public func outcome(_ costs: Costs, threshold: Double) -> Outcome {
        var last = Outcome()
        sweep(costs) { if $0.threshold >= threshold { last = $0 } }
        return last
    }

    /// Visits the outcome of each threshold, from the highest down.
    private func sweep(_ costs: Costs, visit: (Outcome) -> Void) {
        let perfect = Double(windows.all) * costs.tpWeight + Double(windows.scored) * costs.fnWeight
        var credits = [Double](repeating: -costs.fnWeight, count: windows.all)
        var (outcome, gain) = (Outcome(), 0.0)
        for (place, row) in rows.enumerated() {
            if let window = row.window {
                let credit = max(credits[window], row.worth * costs.tpWeight)
                if credits[window] <= 0 { outcome.windowsFound += 1 }
                gain += credit - credits[window]
                credits[window] = credit
            } else {
                outcome.falseAlarms += 1
                gain += row.worth * costs.fpWeight
            }
            guard place + 1 == rows.count || rows[place + 1].anomalyScore != row.anomalyScore else { continue }
            (outcome.score, outcome.threshold) = (100 * gain / perfect, row.anomalyScore)
            visit(outcome)
        }
    }

    private static func worth(of row: Int, since window: ClosedRange<Int>) -> Double {
        func sigmoid(_ position: Double) -> Double { position > 3 ? -1 : 2 / (1 + exp(5 * position)) - 1 }
        guard window.contains(row) else { return sigmoid(Double(row - window.upperBound) / Double(window.count - 1)) }
        return sigmoid(-Double(window.upperBound - row + 1) / Double(window.count)) / sigmoid(-1)
    }
}
