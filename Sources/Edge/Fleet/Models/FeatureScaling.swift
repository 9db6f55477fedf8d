/// Brings features of any units to a common scale.
struct FeatureScaling: Hashable, Sendable {
    /// Scaled features are clamped to this, so that a broken sensor cannot outweigh the others.
    private static let limit: Float = 6

    let means: [Float]
    let spreads: [Float]

    /// The scaled features, and a 1 for the bias.
    func apply(to features: [Float]) -> [Float] {
        features.indices.map { min(max((features[$0] - means[$0]) / spreads[$0], -Self.limit), Self.limit) } + [1]
    }
}

extension FeatureScaling {
    /// Fits by quantiles, which resist outliers. For normal data, 16 % and 84 % are one deviation from the mean.
    init(fitting samples: [EdgeSample]) {
        let some = stride(from: 0, to: samples.count, by: samples.count / 1_000 + 1).map { samples[$0].features }
        let columns = some[0].indices.map { index in some.map { $0[index] }.sorted() }
        self.init(
            means: columns.map { $0[$0.count / 2] },
            spreads: columns.map { column in
                let usual = column[column.count * 84 / 100] / 2 - column[column.count * 16 / 100] / 2
                return [usual, column[column.count - 1] / 2 - column[0] / 2].first { $0 > 0 } ?? 1
            })
    }
}
