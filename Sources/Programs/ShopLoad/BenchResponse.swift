import ApusApp
import ApusHTTP
import Foundation

typealias BenchResponse = HTTP1ClientHandler.Response

extension BenchResponse {
    var text: String { String(decoding: body.prefix(500), as: UTF8.self) }

    /// Returns the first member of this name at any depth, which must be a number or a string without escapes. Decoding
    /// the whole body would cost a large fraction of what the shop spends on the request.
    subscript(name: String) -> String? {
        var key = "\"\(name)\":"
        let end = key.withUTF8 { key in
            body.withUnsafeBufferPointer { body -> Int? in
                guard let start = body.baseAddress, let wanted = key.baseAddress, body.count > key.count else {
                    return nil
                }
                return (0..<body.count - key.count).first {
                    start[$0 + 1] == wanted[1] && memcmp(start + $0, wanted, key.count) == 0
                }
                .map { $0 + key.count }
            }
        }
        guard let end else { return nil }
        let quote = UInt8(ascii: "\"")
        let value =
            body[end] == quote
            ? body[(end + 1)...].prefix { $0 != quote } : body[end...].prefix { (48...57).contains($0) }
        return String(decoding: value, as: UTF8.self)
    }

    /// - Throws: `AppError` unless the status is 2xx and the body decodes.
    func decode<Value: Decodable>(_ type: Value.Type, of what: String) throws -> Value {
        guard status / 100 == 2, let value = try? JSONCoding.decode(type, from: body) else { throw unexpected(what) }
        return value
    }

    func unexpected(_ what: String) -> AppError { AppError("\(what): \(status) \(text)") }
}
