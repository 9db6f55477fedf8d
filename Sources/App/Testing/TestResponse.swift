import ApusPrimitives
public import HTTPTypes
import NIOCore

/// The response of a route.
public struct TestResponse: Sendable {
    /// The HTTP status code.
    public let status: Int
    public let headers: HTTPFields
    public let body: [UInt8]

    /// The body as UTF-8.
    public var text: String { String(decoding: body, as: UTF8.self) }

    init(_ response: Response) async throws {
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
    let bytes: Locked<[UInt8]> = Locked([])

    func write(_ buffer: ByteBuffer) { bytes.withLock { $0 += buffer.readableBytesView } }

    func finish(_ trailingHeaders: HTTPFields?) {}
}
