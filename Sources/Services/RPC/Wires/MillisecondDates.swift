import Foundation

/// Encodes JSON whose dates include milliseconds, if the task-local `isOn` is set. It is used only for responses and
/// stream messages, not for JSON that Apus stores or compares.
package enum MillisecondDates {
    @TaskLocal package static var isOn: Bool = false

    /// Encodes `value` as JSON. Returns nil if `isOn` is false, and the caller then uses its default encoder.
    package static func encode(_ value: some Encodable) throws -> [UInt8]? {
        guard isOn else { return nil }
        let encoder: JSONEncoder = JSONCoding.encoder()
        let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
        // Add 10 µs, because formatting truncates: a `Double` meant as .123 s may be .122999…, and would print as .122.
        encoder.dateEncodingStrategy = .custom { try $0.addingTimeInterval(0.000_01).formatted(style).encode(to: $1) }
        return Array(try encoder.encode(value))
    }
}
