import ApusRPC
import Foundation
public import Hummingbird
import NIOCore

/// The JSON coding of handlers, used by `request.decode(as:context:)` and for a returned `ResponseEncodable`.
public struct ServiceJSON: RequestDecoder, ResponseEncoder {
    public init() {}

    /// - Throws: a `Problem`: 415 if the body is not JSON, 413 if it is too large, 400 or 422 from `JSONCoding.decode`.
    public func decode<Value: Decodable>(
        _ type: Value.Type, from request: Request, context: some RequestContext
    ) async throws -> Value {
        try await Self.decode(type, from: request, limit: context.maxUploadSize, strictly: false)
    }

    public func encode(
        _ value: some Encodable, from request: Request, context: some RequestContext
    ) throws -> Response {
        let bytes = try ResponseJSON.encode(value)
        return Response(
            status: .ok, headers: [.contentType: "application/json"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes)))
    }

    static func decode<Value: Decodable>(
        _ type: Value.Type, from request: Request, limit: Int, strictly: Bool
    ) async throws -> Value {
        try checkMediaType(of: request)
        let bytes: [UInt8] = Array(buffer: try await request.body.collect(upTo: limit))
        if strictly { try request.checkQuery(besideBody: bytes, of: type) }
        return try TypeSchema.listingCases { try JSONCoding.decode(type, from: bytes, strictly: strictly) }
    }

    /// Throws 415 unless the headers declare uncompressed UTF-8 JSON. A missing content type is taken to mean JSON.
    static func checkMediaType(of request: Request) throws {
        // Check for plain `application/json` in one pass first, because looking up header fields by name is slower.
        var (types, isPlain) = (0, true)
        for field in request.headers {
            if field.name == .contentType {
                types += 1
                isPlain = isPlain && field.value == "application/json"
            } else if field.name == .contentEncoding {
                isPlain = false
            }
        }
        if isPlain, types <= 1 { return }
        let codings = (request.headers[.contentEncoding] ?? "").split(separator: ",").map {
            $0.trimmingCharacters(in: .whitespaces).lowercased()
        }
        if let other = codings.first(where: { !["", "identity"].contains($0) }) {
            throw Problem(
                status: 415, detail: "Content-Encoding \(other) is not supported.",
                headers: ["Accept-Encoding": "identity"])
        }
        guard let given = request.headers[.contentType] else { return }
        let type = HeaderValue(given)
        let charset: String = type.parameters["charset"]?.lowercased().replacing("\\", with: "") ?? "utf-8"
        // Some JSON-RPC clients send the content type `application/json-rpc`.
        let isJSON: Bool = ["/json", "/json-rpc", "+json"].contains { type.essence.hasSuffix($0) }
        guard isJSON, type.essence.hasPrefix("application/"), charsets.contains(charset) else {
            throw Problem.unsupportedMediaType(String(given.prefix(100)), accepted: ["application/json"])
        }
    }

    private static let charsets: Set<String> = ["utf-8", "utf8", "us-ascii", "ascii"]
}

extension Request {
    /// Decodes the body as JSON and rejects members that `type` does not know, so that a misspelt field is noticed.
    /// It also rejects a member of `type` in the query, unless the body has the same value.
    ///
    /// - Throws: `Problem`, which names the field.
    public func decodeStrictly<Value: Decodable>(
        as type: Value.Type = Value.self, context: some RequestContext
    ) async throws -> Value {
        try await ServiceJSON.decode(type, from: self, limit: context.maxUploadSize, strictly: true)
    }

    /// Throws 422 if the query has a member of `type` that the body lacks or contradicts.
    package func checkQuery(besideBody body: some Collection<UInt8>, of type: any Decodable.Type) throws {
        guard let query = uri.query else { return }
        try InputMembers(of: type).check(query: query, besideBody: body)
    }
}
