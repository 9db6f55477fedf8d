import ApusJSON
import ApusPromQL
import Hummingbird

/// The `data` of a response of Prometheus's API.
///
/// Grafana reads it as a stream, and needs some members in Prometheus's order, whereas `JSONValue` sorts them.
struct PrometheusReply: Sendable {
    private let data: [UInt8]
    var isTruncated: Bool = false

    init(_ value: JSONValue) throws { data = try JSONCoding.encodeQuickly(value) }

    init(ordered members: KeyValuePairs<String, JSONValue>) throws {
        let encoded: [[UInt8]] = try members.map { Array("\"\($0)\":".utf8) + (try JSONCoding.encodeQuickly($1)) }
        data = Self.joined(encoded, in: "{", "}")
    }

    init(list elements: [PrometheusReply]) { data = Self.joined(elements.map(\.data), in: "[", "]") }

    var response: Response {
        let warnings: String = isTruncated ? #","warnings":["results truncated due to limit"]"# : ""
        return Response(jsonBytes: Array(#"{"status":"success","data":"#.utf8) + data + Array("\(warnings)}".utf8))
    }

    private static func joined(_ parts: [[UInt8]], in open: Unicode.Scalar, _ close: Unicode.Scalar) -> [UInt8] {
        var bytes: [UInt8] = [UInt8(ascii: open)]
        for (index, part) in parts.enumerated() {
            if index > 0 { bytes.append(UInt8(ascii: ",")) }
            bytes += part
        }
        bytes.append(UInt8(ascii: close))
        return bytes
    }
}

extension JSONValue {
    init(labels: [String: String]) { self = .object(labels.mapValues { .string($0) }) }

    /// A sample's value is a string, since JSON has no infinity.
    init(sampleValue value: Double) {
        let isShort: Bool = value.bitPattern == 0 || (1e-4..<1e15).contains(value.magnitude)
        self = .string(
            isShort ? Int64(exactly: value).map { String($0) } ?? String(value) : value.goText(plain: -6..<21))
    }

    init(secondsOf milliseconds: Int64) { self = .number(Double(milliseconds) / 1000) }
}
