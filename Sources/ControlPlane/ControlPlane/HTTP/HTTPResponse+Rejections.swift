import ApusHTTP
import Foundation
import NIOCore
import NIOHTTP1

extension HTTPResponse {
    /// Creates the same 400 response as etcd for a malformed path or Host header. Returns nil if both are valid.
    init?(refusing head: HTTPRequestHead) {
        if head.uri.prefix(while: { $0 != "?" }).removingPercentEncoding == nil {
            self = .badRequest
        } else if let host = head.headers.first(name: "host"), !host.utf8.allSatisfy(Self.isInHost) {
            // Only invalid characters are rejected. An empty Host header is deliberately allowed (RFC 9112, 3.2).
            self.init(badRequest: "malformed Host header")
        } else {
            return nil
        }
    }

    /// Creates the same response as etcd (Go's HTTP server) for `fault`. Returns nil if a generic 400 is enough.
    init?(refusing fault: RequestFault) {
        switch fault {
        case .repeatedHost: self.init(badRequest: "too many Host headers")
        case .missingHost: self.init(badRequest: "missing required Host header")
        case .unmetExpectation: self.init(.expectationFailed, type: "text/plain; charset=utf-8", ByteBuffer())
        case .bodyTooLarge: self = .text(.payloadTooLarge, "request body too large\n")
        default: return nil
        }
    }

    static let badRequest = HTTPResponse(
        .badRequest, type: "text/plain; charset=utf-8", ByteBuffer(string: "400 Bad Request"))

    private init(badRequest reason: String) {
        let text = "Bad Request: \(reason)"
        self.init(
            .custom(code: 400, reasonPhrase: text), type: "text/plain; charset=utf-8", ByteBuffer(string: "400 \(text)")
        )
    }

    private static func isInHost(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        default: "!$%&()*+,-.:;=[']_~".utf8.contains(byte)
        }
    }
}
