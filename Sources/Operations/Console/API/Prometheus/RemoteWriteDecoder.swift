import ApusJSON
import ApusPrimitives
import ApusPromQL
import ApusTelemetryStore
import ApusText
import Foundation

/// Decodes the `prometheus.WriteRequest` of remote write 1.0.
///
/// A sender repeats the labels of a series with each sample, so the decoder recognizes them by their bytes.
struct RemoteWriteDecoder: Sendable {
    private struct LabelBytes: Hashable, Sendable {
        let bytes: ArraySlice<UInt8>

        static func == (left: Self, right: Self) -> Bool {
            left.bytes.count == right.bytes.count
                && left.bytes.withUnsafeBytes { first in
                    right.bytes.withUnsafeBytes { second in
                        guard let one = first.baseAddress, let other = second.baseAddress else { return true }
                        return memcmp(one, other, first.count) == 0
                    }
                }
        }

        func hash(into hasher: inout Hasher) { bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
    }

    /// The limit on series, samples, exemplars and metadata in a request. Prometheus sends 2,000 samples by default.
    static let maxElements: Int = 400_000
    /// The encoded labels of a series that the store accepts are shorter.
    private static let maxLabelBytes: Int = 8192
    private static let types: [String] = [
        "unknown", "counter", "gauge", "histogram", "gaugehistogram", "summary", "info", "stateset",
    ]

    private let maxCachedSeries: Int
    private var cache: [LabelBytes: SeriesReference] = [:]

    /// - Parameter maxCachedSeries: beyond it the cache is cleared, which also drops the series that have ended.
    init(maxCachedSeries: Int) { self.maxCachedSeries = maxCachedSeries }

    /// - Throws: `Problem` 400, 413 or 415.
    mutating func batch(_ body: [UInt8]) throws -> SampleBatch {
        var (batch, left) = (SampleBatch(), Self.maxElements)
        do {
            try body.withUnsafeBytes { bytes in
                guard let base = bytes.baseAddress else { return }
                var request = ProtobufScanner(bytes)
                while let field = try request.next() {
                    switch field.number {
                    case 1: try read(series: field.content(), in: body, at: base, into: &batch, left: &left)
                    case 3: batch.metadata.append(try Self.metadata(field.content()))
                    case 4, 5: throw RemoteWriteReceiver.unsupported
                    default: break
                    }
                    try Self.spend(&left)
                }
            }
        } catch is ProtobufError {
            throw Problem.badRequest("The body is not a valid protobuf message.")
        }
        return batch
    }

    /// - Parameter base: the address of `body`, into which `series` points.
    private mutating func read(
        series: UnsafeRawBufferPointer, in body: [UInt8], at base: UnsafeRawPointer, into batch: inout SampleBatch,
        left: inout Int
    ) throws {
        var fields = ProtobufScanner(series)
        var (start, end) = (Int.max, 0)
        while let field = try fields.next() {
            guard field.number == 1 else { continue }
            start = min(start, field.start - base)
            end = fields.position - base
        }
        let reference: SeriesReference? = try reference(to: body[min(start, end)..<end])
        fields = ProtobufScanner(series)
        while let field = try fields.next() {
            guard (2...4).contains(field.number) else { continue }
            try Self.spend(&left)
            guard let reference, field.number != 4 else {
                batch.malformed += 1
                continue
            }
            let message: UnsafeRawBufferPointer = try field.content()
            if field.number == 2 {
                batch.append(try Self.sample(message, valueField: 1), to: reference)
            } else if let labels = try Self.labels(message) {
                let sample: Sample = try Self.sample(message, valueField: 2)
                batch.exemplars.append(SeriesExemplar(series: reference.labels, labels: labels, sample: sample))
            } else {
                batch.malformed += 1
            }
        }
    }

    /// Returns nil for labels that cannot be stored.
    private mutating func reference(to bytes: ArraySlice<UInt8>) throws -> SeriesReference? {
        if let known = cache[LabelBytes(bytes: bytes)] { return known }
        guard let labels = try bytes.withUnsafeBytes(Self.labels), case let series = SeriesReference(labels),
            series.isWithinBounds
        else { return nil }
        if cache.count >= maxCachedSeries { cache = [:] }
        // A copy, because the slice would keep the whole request in memory.
        if bytes.count <= Self.maxLabelBytes { cache[LabelBytes(bytes: Array(bytes)[...])] = series }
        return series
    }

    /// Reads field 1 of a series or an exemplar. Returns nil if a name is empty or repeated, or if they are too long.
    private static func labels(_ message: UnsafeRawBufferPointer) throws -> Labels? {
        var (fields, values, size) = (ProtobufScanner(message), [String: String](), 0)
        while let field = try fields.next() {
            guard field.number == 1 else { continue }
            var (label, name, value) = (ProtobufScanner(try field.content()), "", "")
            size += field.length
            guard size <= maxLabelBytes else { return nil }
            while let part = try label.next() {
                if part.number == 1 { name = try text(of: part) }
                if part.number == 2 { value = try text(of: part) }
            }
            guard !name.isEmpty, values.updateValue(value, forKey: name) == nil else { return nil }
        }
        return Labels(values)
    }

    /// The timestamp is the field after the value.
    private static func sample(_ message: UnsafeRawBufferPointer, valueField: Int) throws -> Sample {
        var (fields, sample) = (ProtobufScanner(message), Sample(time: 0, value: 0))
        while let field = try fields.next() {
            if field.number == valueField { sample.value = try field.double() }
            if field.number == valueField + 1 { sample.time = try field.integer() }
        }
        return sample
    }

    private static func metadata(_ message: UnsafeRawBufferPointer) throws -> MetricMetadata {
        var (fields, metadata) = (ProtobufScanner(message), MetricMetadata(name: ""))
        while let field = try fields.next() {
            switch field.number {
            case 1: metadata.type = types.dropFirst(max(0, Int(try field.integer()))).first ?? "unknown"
            case 2: metadata.name = try text(of: field)
            case 4: metadata.help = try text(of: field)
            case 5: metadata.unit = try text(of: field)
            default: break
            }
        }
        return metadata
    }

    private static func text(of field: ProtobufScanner.Field) throws -> String {
        CombiningMarks.bounded(String(decoding: try field.content(), as: UTF8.self))
    }

    private static func spend(_ left: inout Int) throws {
        left -= 1
        guard left < 0 else { return }
        throw Problem(status: 413, detail: "The request has more than \(maxElements) series and samples.")
    }
}
