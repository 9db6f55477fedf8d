/// A labeled sample: the measured features, and the true outcome.
public struct EdgeSample: Hashable, Sendable, Codable {
    /// 1 to `EdgeModel.maxInputs` finite numbers, in any units.
    public var features: [Float]
    /// Whether an alarm would have been right.
    public var isAlarm: Bool

    public init(_ features: [Float], isAlarm: Bool) { (self.features, self.isAlarm) = (features, isAlarm) }

    package static func check(_ features: [Float]) throws(EdgeError) {
        guard (1...EdgeModel.maxInputs).contains(features.count) else {
            throw EdgeError(.invalid, "expected 1 to \(EdgeModel.maxInputs) features, not \(features.count)")
        }
        if let index = features.firstIndex(where: { !$0.isFinite }) {
            throw EdgeError(.invalid, "feature \(index + 1) is \(features[index]), not a finite number")
        }
    }
}
