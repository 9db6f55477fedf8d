import ApusPrimitives
public import HTTPTypes
import NIOCore

/// The response of a route.
public struct TestResponse: Sendable {
    /// The HTTP status code.
    public let status: Int
    /// The header fields of the response.
    public let headers: HTTPFields
    /// The bytes of the whole body.
    public let body: [UInt8]

    /// The body as UTF-8.
    public var text: String { String(decoding: body, as: UTF8.self) }

    /// The cookies that the response sets, as the value of the next request's `Cookie` header.
    public var cookieHeader: String {
        headers[values: .setCookie].map { $0.prefix { $0 != ";" } }.joined(separator: "; ")
    }

    /// The body, unless it is in an `errorFormat`. Any object would decode as a problem, with the status 500.
    var problem: Problem? { headers[.contentType]?.hasPrefix(Problem.contentType) == true ? try? decode() : nil }

    static let endless: AppError = AppError("the body of the response does not end; read a stream with `app.stream`")

    init(_ response: Response) async throws {
        if response.body.contentLength == nil, response.headers.contains(.endlessStream) { throw Self.endless }
        let collector = BodyCollector()
        try await response.body.write(collector)
        status = response.status.code
        headers = response.headers
        body = collector.bytes.withLock { $0 }
    }

    /// Decodes the body as JSON. That of an error is a `Problem`.
    ///
    /// - Throws: as `JSONCoding.decode`.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        try JSONCoding.decode(type, from: body)
    }
}

private struct BodyCollector: ResponseBodyWriter {
    private static let maxBytes: Int = 256 << 20

    let bytes: Locked<[UInt8]> = Locked([])

    func write(_ buffer: ByteBuffer) throws {
        let count: Int = bytes.withLock { $0.count }
        guard count <= Self.maxBytes, count == 0 || !Task.isCancelled else { throw TestResponse.endless }
        bytes.withLock { $0 += buffer.readableBytesView }
    }

    func finish(_ trailingHeaders: HTTPFields?) {}
}
