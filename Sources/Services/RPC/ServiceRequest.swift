import Foundation

/// A request to another service, for `ServiceClient.send`.
public struct ServiceRequest: Sendable {
    /// The HTTP method, in upper case.
    public var method: String
    /// The path and query, starting with "/". Encode user input with `pathSegment`. Existing percent-escapes are sent
    /// unchanged. Other printable ASCII characters that a URL cannot contain are percent-encoded.
    public var path: String
    public var headers: [(name: String, value: String)]
    public var body: [UInt8]?
    /// Makes a POST safe to retry; sent as `Idempotency-Key`.
    public var idempotencyKey: String?
    /// Overrides the client's default timeout. An earlier deadline of the caller still applies.
    public var timeout: Duration?
    /// A key such as a customer's ID. With `Balancing.consistentHash`, requests with the same key go to the same
    /// instance. The key is not sent.
    public var routingKey: String?
    /// The idempotency of the called `RPCMethod`. If it is set, retries depend on it instead of the HTTP verb.
    package var effect: RPCSignature.Effect?
    /// The name of the called `RPCMethod`, used to name trace spans.
    var name: String?

    public init(
        _ method: String, _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil,
        idempotencyKey: String? = nil, timeout: Duration? = nil
    ) {
        self.method = method
        self.path = path
        self.headers = headers
        self.body = body
        self.idempotencyKey = idempotencyKey
        self.timeout = timeout
    }

    /// Whether the request is safe to send again. A request with an idempotency key always is. Otherwise `effect`
    /// decides, and without an `effect` the HTTP method must be idempotent (RFC 9110, section 9.2.2).
    public var isRepeatable: Bool {
        if let effect { return effect != .other || idempotencyKey != nil }
        return idempotencyKey != nil || ["GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"].contains(method)
            || headers.contains { $0.name.lowercased() == "idempotency-key" }
    }

    var validationError: String? {
        guard path.hasPrefix("/"), path.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            return "invalid path \"\(path)\""
        }
        guard target.prefix(while: { $0 != "?" }).removingPercentEncoding != nil else {
            return "the escapes in \"\(path)\" are not valid UTF-8"
        }
        guard Self.isToken(method) else { return "invalid method \"\(method)\"" }
        for (name, value) in headers + [("idempotency-key", idempotencyKey ?? "")] {
            guard Self.isToken(name), !value.utf8.contains(where: { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F }) else {
                return "invalid header \"\(name)\""
            }
        }
        return nil
    }

    /// Returns whether the text is an HTTP token (RFC 9110, section 5.6.2).
    private static func isToken(_ text: String) -> Bool {
        !text.isEmpty
            && text.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
                default: "!#$%&'*+-.^_`|~".utf8.contains(byte)
                }
            }
    }

    /// The `path`, after percent-encoding the characters that are not allowed in a URL. If the HTTP client found such a
    /// character, it would encode the whole path itself. That would turn an existing escape such as `%20` into `%2520`.
    package var target: String {
        var target = ""
        var rest = path.utf8[...]
        while let byte = rest.popFirst() {
            let isEscape = byte == UInt8(ascii: "%") && rest.count >= 2 && rest.prefix(2).allSatisfy(Self.isHexDigit)
            Self.append(byte, to: &target, asItIs: isEscape || "!$&'()*+,;=:@/?".utf8.contains(byte))
        }
        return target
    }

    /// Encodes text as one path segment, percent-encoding everything but letters, digits and `-._~`.
    public static func pathSegment(_ text: String) -> String {
        var segment = ""
        for byte in text.utf8 { append(byte, to: &segment, asItIs: false) }
        // Escape "." and "..", which would otherwise be resolved as relative path segments.
        if segment == "." { return "%2E" }
        if segment == ".." { return "%2E%2E" }
        return segment
    }

    private static func isHexDigit(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x46, 0x61...0x66: true
        default: false
        }
    }

    private static func append(_ byte: UInt8, to text: inout String, asItIs: Bool) {
        switch byte {
        case _ where asItIs, 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E:
            text.unicodeScalars.append(Unicode.Scalar(byte))
        default:
            let hex = String(byte, radix: 16, uppercase: true)
            text += "%" + (hex.count == 1 ? "0" + hex : hex)
        }
    }
}
