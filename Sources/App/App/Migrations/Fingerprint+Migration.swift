import Foundation

/// Version 0.3.0 and earlier stored a fingerprint as the digest of `formerJSON`, without a separator or a caller.
extension Fingerprint {
    static func isFormer(_ stored: String) -> Bool { !stored.contains(separator) }

    static func isFormer(_ stored: String, of value: some Encodable) throws -> Bool {
        try stored == of(json: formerJSON(of: value))
    }

    /// Returns the JSON with dates in whole seconds and UUIDs in uppercase.
    static func formerJSON(of value: some Encodable) throws -> String {
        let encoder: JSONEncoder = JSONCoding.encoder()
        encoder.dateEncodingStrategy = .iso8601
        return String(decoding: try encoder.encode(value), as: UTF8.self)
    }
}
