import ApusRPC
import Foundation

/// The wire format of calls between sites. All of them are wrapped in one RPC method.
enum LinkMessage {
    private struct Failure: Codable {
        let problem: Problem
        let headers: [String: String]
    }

    static let service = "apus.link"
    /// The RPC method that wraps every other call. Its request holds the name and input of the wrapped method.
    static let call = RPCMethod<[UInt8], [UInt8]>("apus.link.Call")

    static func response(_ output: [UInt8]) -> [UInt8] { [0] + output }

    static func response(_ problem: Problem) throws -> [UInt8] {
        try [1] + encode(Failure(problem: problem, headers: problem.headers))
    }

    static func output(of response: [UInt8]) throws -> [UInt8] {
        let content = Array(response.dropFirst())
        if response.first == 0 { return content }
        let failure: Failure = try decode(content, blaming: 502)
        var problem = failure.problem
        problem.headers = failure.headers
        throw problem
    }

    static func encode<Value: Encodable>(_ value: Value) throws -> [UInt8] {
        if Value.self == [UInt8].self, let bytes = value as? [UInt8] { return bytes }
        let encoder = JSONEncoder()
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return try encoder.encode(value).withUnsafeBytes { Array($0) }
    }

    /// Decodes the output of `encode`. Throws a `Problem` with the HTTP status `status` if the bytes are invalid.
    static func decode<Value: Decodable>(_ bytes: [UInt8], blaming status: Int) throws -> Value {
        if Value.self == [UInt8].self, let value = bytes as? Value { return value }
        let decoder = JSONDecoder()
        decoder.nonConformingFloatDecodingStrategy = .convertFromString(
            positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        do {
            return try decoder.decode(Value.self, from: Data(bytes))
        } catch {
            throw Problem(status: status, detail: "The message of another site is not a valid \(Value.self): \(error)")
        }
    }
}

/// A call that got no response from an endpoint.
struct LinkFailure: Error, CustomStringConvertible {
    let description: String
    /// Whether the endpoint may have received the call.
    let wasSent: Bool
    var isKeyRejected: Bool = false

    static func notSent(_ reason: String, at address: SiteAddress) -> LinkFailure {
        LinkFailure(description: "\(address) \(reason)", wasSent: false)
    }

    static func silent(_ address: SiteAddress) -> LinkFailure { notSent("does not respond", at: address) }

    static func otherKey(at address: SiteAddress) -> LinkFailure {
        LinkFailure(
            description: "\(address) uses a key that is not in the local site file", wasSent: false, isKeyRejected: true
        )
    }

    static func otherSite(_ found: String, not expected: String, at address: SiteAddress) -> LinkFailure {
        notSent("is the site \(found), not \(expected)", at: address)
    }
}
