package import ApusPromQL

/// A series that is scraped or received by remote write. A caller that keeps it spares the store a look-up of its labels.
// Safe: `id` is only used under the store's lock on the metrics.
package final class SeriesReference: @unchecked Sendable {
    let key: StreamKey
    /// The stream that took its last sample.
    var id: Int?

    /// - Parameter endsWithProcess: false for a series that must outlive a scrape of its instance that lacks it.
    package init(_ labels: Labels, endsWithProcess: Bool = true) {
        key = StreamKey(labels: labels, isOfProcess: endsWithProcess)
    }

    /// Creates the reference of all series of a histogram. Returns nil if they cannot be stored as one.
    ///
    /// - Parameters:
    ///   - labels: with the name of the family, and without `le`.
    ///   - bounds: ascending and ending with infinity, each with its text in `le`.
    package init?(histogram labels: Labels, bounds: [(value: Double, text: String)]) {
        guard bounds.last?.value == .infinity else { return nil }
        var (labels, texts) = (labels, bounds.map(\.text))
        if texts == bounds.map(\.value.boundText) { texts = [] }
        labels["le"] = texts.joined(separator: ",")
        key = StreamKey(labels: labels, bounds: bounds.dropLast().map(\.value), isOfProcess: true)
        guard key.isWithinBounds else { return nil }
    }

    package var labels: Labels { key.labels }

    package var isWithinBounds: Bool { key.isWithinBounds }
}

extension SeriesReference: Hashable {
    package static func == (left: SeriesReference, right: SeriesReference) -> Bool { left.key == right.key }

    package func hash(into hasher: inout Hasher) { hasher.combine(key) }
}
