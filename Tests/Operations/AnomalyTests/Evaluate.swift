import ApusAnomaly
import ApusPrimitives

/// Returns the verdicts of a new detector on samples that are `step` apart.
func evaluate(
    _ values: [Double], every step: Duration = .seconds(1), _ settings: AnomalySettings = AnomalySettings()
) -> [AnomalyVerdict] {
    var detector = AnomalyDetector(settings)
    return values.enumerated().map { detector.observe($1, at: .zero + step * $0) }
}
