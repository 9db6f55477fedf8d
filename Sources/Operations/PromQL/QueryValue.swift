/// One series at one time.
package struct InstantSample: Equatable, Sendable {
    package var labels: Labels
    package var value: Double

    package init(labels: Labels, value: Double) {
        self.labels = labels
        self.value = value
    }
}

/// The result of an instant query.
package enum QueryValue: Equatable, Sendable {
    case scalar(Double)
    case string(String)
    /// An instant vector; the order is the same for the same data, and meaningful after `sort` and `topk`.
    case vector([InstantSample])
    /// A range vector, sorted by labels.
    case matrix([Series])

    /// An instant vector, or a scalar as one sample without labels; otherwise nil.
    package var samples: [InstantSample]? {
        switch self {
        case .scalar(let value): [InstantSample(labels: Labels(), value: value)]
        case .vector(let samples): samples
        case .string, .matrix: nil
        }
    }
}
