import Foundation
import NIOCore

/// The argument of a call, or its result, in JSON as Go's `encoding/json` reads and writes it.
struct NetRPCJSONPayload: RPCPayload {
    let json: JSONFragment
    var byteCount: Int { json.bytes.count }

    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        do {
            return try JSONCoding.decode(type, fromGo: Array(json.bytes), zeros: GobReader.self)
        } catch let error as DecodingError {
            throw Problem(error)
        }
    }

    func encode(_ value: some Encodable) throws -> ByteBuffer { try Self.encode(value) }

    /// Encodes `value` as JSON. The field names need no change for Go, whose decoder ignores their case.
    static func encode(_ value: some Encodable) throws -> ByteBuffer {
        if let text = JSONCoding.encodeIfUsual(value, dates: dates) { return ByteBuffer(bytes: text) }
        let encoder = JSONCoding.encoder()
        encoder.dateEncodingStrategy = .custom { try $0.formatted(dates).encode(to: $1) }
        return ByteBuffer(bytes: try encoder.encode(value))
    }

    /// The date format: ISO 8601 with fractional seconds, which matches the JSON form of Go's `time.Time`.
    private static let dates = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
}

extension GobReader: ZeroValues {}
