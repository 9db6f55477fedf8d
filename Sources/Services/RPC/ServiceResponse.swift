import Foundation

/// The status, headers and body that a call to another service returned.
public struct ServiceResponse: Sendable {
    public let status: Int
    public let headers: [(name: String, value: String)]
    public let body: [UInt8]
    /// The ID of the instance that responded.
    public let instance: String
    /// True if a 5xx `status` must not count against the instance's health. Examples are a 501 for an unknown RPC
    /// method, and any error over Go's net/rpc, which has no status codes.
    var isInconclusive = false

    /// The header that marks a 503 as safe to retry, because the instance has not started the request.
    ///
    /// The mark is a header because error bodies get passed on. Suppose that A calls B, B calls C, and C rejects the
    /// call. B may relay C's error body, but B has started its work, so A must not see the mark.
    package static let unprocessedHeader = Problem.unprocessedHeader

    /// The header that names the downstream service that caused a 5xx.
    ///
    /// Suppose that A calls B, B calls C, and C responds with a 5xx. B's response then names C. A does not count the
    /// failure against B, and does not retry, which would add load on C. If B cannot reach C, B omits the header,
    /// because B itself may be at fault.
    public static let failedServiceHeader = Problem.failedServiceHeader

    /// The first header of that name, case-insensitively.
    public func header(_ name: String) -> String? {
        guard !headers.isEmpty else { return nil }
        let name = name.lowercased()
        return headers.first { $0.name.lowercased() == name }?.value
    }

    /// Decodes the body from JSON.
    ///
    /// - Throws: `Problem` 502 when the body does not decode.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        if type == NoContent.self { return NoContent() as! Value }
        do {
            return try JSONCoding.decode(type, from: body)
        } catch {
            throw Problem.undecodable(error)
        }
    }

    func value<Value: Decodable>(from service: String) throws -> Value {
        guard let problem else { return try decode() }
        throw problem.caused(by: problem.failedService ?? service)
    }

    var isUnprocessed: Bool { header(Self.unprocessedHeader) != nil }

    /// The error that the response reports, or nil if its status is below 400.
    public var problem: Problem? {
        guard status >= 400 else { return nil }
        var problem = Problem(status: status)
        let type = header("content-type")?.lowercased() ?? ""
        if type.hasPrefix(Problem.contentType), let sent = try? JSONCoding.decode(Problem.self, from: body) {
            problem = sent
            problem.status = status
        }
        for name in ["Retry-After", "Allow", "WWW-Authenticate"] {
            if let value = header(name) { problem.headers[name] = value }
        }
        problem.isBeforeWork = isUnprocessed
        return problem
    }
}

/// The result type for a call whose response has no body, or whose response body the caller ignores.
public struct NoContent: Codable, Hashable, Sendable {
    public init() {}
}
