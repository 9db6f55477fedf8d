import Foundation

/// Encodes JSON responses with milliseconds in their dates. Stored or compared JSON keeps using `JSONCoding`.
package enum MillisecondDates {
    @TaskLocal package static var isOn: Bool = false

    /// Returns nil unless `isOn`.
    package static func encode(_ value: some Encodable) throws -> [UInt8]? {
        guard isOn else { return nil }
        let encoder: JSONEncoder = JSONCoding.encoder()
        let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
        // The style truncates, and the nearest `Double` to a whole millisecond is often just below it.
        encoder.dateEncodingStrategy = .custom { try $0.addingTimeInterval(0.000_01).formatted(style).encode(to: $1) }
        return Array(try encoder.encode(value))
    }
}
