import ApusRPC
import HTTPTypes
import Hummingbird
import NIOCore

extension Response {
    private static let jsonType = HTTPField(name: .contentType, value: "application/json")

    /// A JSON answer; not to be cached unless it says so.
    static func json(
        _ value: some Encodable, status: HTTPResponse.Status = .ok, cacheControl: String = "no-store"
    ) throws -> Response {
        json(encoded: try JSONCoding.encodeQuickly(value), status: status, cacheControl: cacheControl)
    }

    static func json(
        encoded bytes: [UInt8], status: HTTPResponse.Status = .ok, cacheControl: String = "no-store"
    ) -> Response {
        var headers = HTTPFields()
        // With room for the length and a location or tag.
        headers.reserveCapacity(4)
        headers.append(jsonType)
        headers.append(HTTPField(name: .cacheControl, value: cacheControl))
        return Response(
            status: status, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(bytes: bytes)))
    }

    static let noContent = Response(status: .noContent)
}
