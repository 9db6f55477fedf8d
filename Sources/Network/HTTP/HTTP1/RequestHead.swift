import ApusText
public import NIOCore

package enum BodyLength: Hashable, Sendable {
    case none
    case bytes(Int)
    case chunked
    /// Ends with the connection; only a response may.
    case untilClose
}

/// The raw bytes of a request head, and the positions of its parts. A connection reuses one value for all of its
/// requests, so that parsing allocates nothing.
@usableFromInline
package struct RequestHead: Sendable {
    @usableFromInline
    package enum Method: UInt8, Sendable {
        case get, head, post, put, delete, options, patch, connect, trace, other

        /// Avoids the synthesized `==`, which is a generic cross-module call a dozen times per request.
        @inlinable
        package static func == (left: Self, right: Self) -> Bool {
            unsafeBitCast(left, to: UInt8.self) == unsafeBitCast(right, to: UInt8.self)
        }

        /// See RFC 9110, 9.2.2.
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
    /// The request target as received, in any of its forms.
    package var wholeTarget = Span.empty
    /// Path and query; empty for an absolute URL without a path.
    package var target = Span.empty
    /// The part of `target` before the query.
    package var path = Span.empty
    /// `OPTIONS *`, which asks about the server itself.
    package var isAsterisk = false
    /// The authority of an absolute URL or of a CONNECT target, which overrides `Host`.
    package var authority: Span?
    /// Nil if the field is missing or empty.
    package var host: Span?
    package var isHTTP10 = false
    package var body = BodyLength.none
    package var keepAlive = true
    package var expectsContinue = false
    package var hasIdempotencyKey = false
    /// The value of `apus-timeout-ms`.
    package var timeoutMilliseconds: Int?
    package var hasTraceparent = false
    /// How many more proxies may forward an OPTIONS request; nil if there is no limit.
    package var maxForwards: Int?
    /// Whether the client offers to switch to WebSocket (RFC 6455, 4.1).
    package var wantsWebSocket = false

    package init() {}

    /// Returns whether the request is safe to retry. `honouringKey` says that the service honours `Idempotency-Key`.
    package func isRepeatable(honouringKey: Bool) -> Bool { method.isIdempotent || honouringKey && hasIdempotencyKey }

    /// Calls `body` with the value of the field with this lower-case name, or with nil unless there is exactly one.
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

    /// Releases the bytes, and keeps the capacity of `fields` for the next head.
    package mutating func reset() {
        var fresh = RequestHead()
        swap(&fresh.fields, &fields)
        fresh.fields.removeAll(keepingCapacity: true)
        self = fresh
    }

    /// Parses a head that ends with CR LF CR LF.
    ///
    /// - Parameter checksHost: false leaves the validation of `Host` to the caller. A proxy is stricter than a server.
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
