import ApusText
public import NIOCore

/// How long a message's body is.
package enum BodyLength: Hashable, Sendable {
    case none
    case bytes(Int)
    case chunked
    /// Ends with the connection; only a response may.
    case untilClose
}

/// A request's head: the bytes as they came, and where in them things lie. One value is used
/// again for all requests of a connection, so that reading a head allocates nothing.
@usableFromInline
package struct RequestHead: Sendable {
    @usableFromInline
    package enum Method: UInt8, Sendable {
        case get, head, post, put, delete, options, patch, connect, trace, other

        /// The synthesized one is a generic call from another module, a dozen times for each request.
        @inlinable
        package static func == (left: Self, right: Self) -> Bool {
            unsafeBitCast(left, to: UInt8.self) == unsafeBitCast(right, to: UInt8.self)
        }

        /// Whether doing it twice is as good as doing it once (RFC 9110, 9.2.2).
        package var isIdempotent: Bool {
            switch self {
            case .get, .head, .put, .delete, .options: true
            default: false
            }
        }
    }

    /// The head, from the first byte of the request line to the blank line.
    @usableFromInline package var bytes = ByteBuffer()
    package var fields: [Field] = []
    package var method = Method.other
    package var methodSpan = Span.empty
    /// The target as it came, in whichever form.
    package var wholeTarget = Span.empty
    /// Path and query; empty for an absolute URL without a path.
    package var target = Span.empty
    /// The part of `target` before the query.
    package var path = Span.empty
    /// `OPTIONS *`, which asks about the server itself.
    package var isAsterisk = false
    /// From an absolute URL or the target of CONNECT, which then stands in for `Host`.
    package var authority: Span?
    /// Nil also when the field is there and empty.
    package var host: Span?
    package var isHTTP10 = false
    package var body = BodyLength.none
    package var keepAlive = true
    package var expectsContinue = false
    package var hasIdempotencyKey = false
    /// The time that the client gives, in milliseconds.
    package var timeoutMilliseconds: Int?
    package var hasTraceparent = false
    /// How many more proxies may pass an OPTIONS on; nil when it does not say.
    package var maxForwards: Int?
    /// Whether the client offers to switch to WebSocket (RFC 6455, 4.1).
    package var wantsWebSocket = false

    package init() {}

    /// Whether sending the request twice does no harm.
    /// - Parameter honouringKey: whether the service knows a repeated `Idempotency-Key`.
    package func isRepeatable(honouringKey: Bool) -> Bool { method.isIdempotent || honouringKey && hasIdempotencyKey }

    /// Calls `body` with the value of the only field of that name, in lower case; with nil when there is none, or several.
    @inlinable
    package func withValue<Result>(of name: StaticString, _ body: (UnsafeRawBufferPointer?) -> Result) -> Result {
        let found = value(of: name)
        return bytes.withUnsafeReadableBytes { bytes in body(found.map { bytes[$0] }) }
    }

    @usableFromInline
    func value(of name: StaticString) -> Span? {
        bytes.withUnsafeReadableBytes { bytes in
            var found: Span?
            for field in fields where bytes[field.name].isText(name) {
                guard found == nil else { return nil }
                found = field.value
            }
            return found
        }
    }

    /// Lets go of the bytes, and keeps the room for the next head.
    package mutating func reset() {
        var fresh = RequestHead()
        swap(&fresh.fields, &fields)
        fresh.fields.removeAll(keepingCapacity: true)
        self = fresh
    }

    /// Reads the head that is `bytes`, whose last four bytes are CR LF CR LF.
    ///
    /// - Parameter checksHost: false leaves it to the caller which values `Host` may have; a proxy takes fewer than a server.
    package mutating func parse(_ head: ByteBuffer, maxTargetBytes: Int, maxFields: Int, checksHost: Bool = true)
        throws(RequestFault)
    {
        reset()
        bytes = head
        let fault: RequestFault? = head.withUnsafeReadableBytes { bytes in
            do throws(RequestFault) {
                let fieldsStart = try parseRequestLine(bytes, maxTarget: maxTargetBytes)
                do throws(FieldFault) {
                    try Field.parse(
                        bytes, from: fieldsStart, to: bytes.count - 2, atMost: maxFields, into: &fields)
                } catch {
                    throw error == .tooMany ? .tooManyFields : .malformedField
                }
                guard !CombiningMarks.exceed(in: bytes) else { throw .malformedField }
                try understandFields(bytes, checksHost: checksHost)
                return nil
            } catch {
                return error
            }
        }
        if let fault { throw fault }
    }
}
