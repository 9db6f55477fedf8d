/// A response whose body is still arriving. It is valid within the closure of `OutboundClient.stream`.
///
/// Its sequences consume the same body, so a second loop continues where the first has stopped. The connection is read only
/// as fast as the caller iterates. Only one task may iterate at a time.
///
/// Each sequence throws a `Problem` whose `slug` is "response-incomplete" if the body does not arrive whole: 502 for a broken
/// connection, and 504 after `idleTimeout`, `maxStreamDuration` or the caller's deadline. A line or an event above
/// `maxResponseBytes` throws `Problem` 502. A cancelled task gets `CancellationError`, and never an early end.
public struct OutboundStream: Sendable {
    /// A server-sent event.
    public struct Event: Hashable, Sendable {
        /// The field `event`, or "message" if there is none.
        public let type: String
        /// The fields `data`, joined with line feeds.
        public let data: String
        /// The last field `id` of the stream so far, which the header `Last-Event-ID` of another call can resume from.
        public let id: String?

        /// Decodes the data as JSON, and ignores unknown members.
        ///
        /// - Throws: `Problem` 502 for invalid data.
        public func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
            try OutboundResponse(body: Array(data.utf8)).decode(type)
        }
    }

    /// The chunks, lines, events or values of a body.
    public struct Elements<Element: Sendable>: AsyncSequence, AsyncIteratorProtocol, Sendable {
        fileprivate let read: @Sendable () async throws -> Element?

        /// Returns the sequence itself, so all of its loops consume the same body.
        public func makeAsyncIterator() -> Self { self }

        /// Waits for the next element, and returns nil at the end of the body.
        @concurrent public func next() async throws -> Element? { try await read() }
    }

    /// The status and the headers.
    let head: OutboundResponse
    let reader: OutboundReader

    /// The HTTP status code.
    public var status: Int { head.status }
    /// The names are in lowercase, and the values of a repeated header are joined with commas.
    public var headers: [String: String] { head.headers }

    /// The bytes as they arrive, whatever the status. No chunk is empty.
    public var chunks: Elements<[UInt8]> { Elements { try await reader.next { $0.nextChunk() } } }

    /// The lines without their LF, CRLF or CR, whatever the status. Invalid UTF-8 becomes U+FFFD.
    public var lines: Elements<String> { Elements { try await nextLine().map { String(decoding: $0, as: UTF8.self) } } }

    /// The server-sent events, without comments. It throws as `check` unless the status is 2xx, and takes a body that ends
    /// within an event for incomplete.
    public var events: Elements<Event> {
        Elements {
            try check()
            return try await reader.next { parser throws(OutboundParser.ParseError) in try parser.nextEvent() }
        }
    }

    /// Returns the values of newline-delimited JSON, and skips blank lines.
    ///
    /// The sequence throws as `check` unless the status is 2xx, and `Problem` 502 for an invalid line.
    public func jsonLines<Value: Decodable & Sendable>(of type: Value.Type = Value.self) -> Elements<Value> {
        Elements {
            try check()
            while let line = try await nextLine() {
                if line.allSatisfy({ $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }) { continue }
                return .some(try OutboundResponse(status: status, body: line).decode(type))
            }
            return nil
        }
    }

    /// Checks the status, like `OutboundResponse.check(statuses:)`.
    public func check(statuses: Range<Int> = 200..<300) throws { try head.check(statuses: statuses) }

    /// Waits for the rest of the body, and returns it as a response, for example to read the message of an error.
    ///
    /// - Throws: as the sequences; `Problem` 502 if the rest exceeds `maxResponseBytes`.
    public func collect() async throws -> OutboundResponse {
        let rest: [UInt8]? = try await reader.next { parser throws(OutboundParser.ParseError) in try parser.rest() }
        return OutboundResponse(status: status, headers: headers, body: rest ?? [])
    }

    private func nextLine() async throws -> [UInt8]? {
        try await reader.next { parser throws(OutboundParser.ParseError) in try parser.nextLine() }
    }
}

extension OutboundClient {
    /// Sends a request, and lets `read` consume the response while it arrives. The connection closes when `read` returns
    /// before the end of the body, throws, or is cancelled.
    ///
    ///     try await app.http.stream("POST", url, json: prompt) { response in
    ///         for try await event in response.events { try await forward(event.data) }
    ///     }
    ///
    /// Until the headers have arrived, it is like `send`, with the same retries, time limits and errors. `read` is called once,
    /// with the last response, whatever its status. The body is never retried, and its limits are `idleTimeout` and
    /// `maxStreamDuration`. The call keeps its permit of the bulkhead until the body has ended.
    ///
    /// - Returns: the result of `read`.
    /// - Throws: as `send(_:_:headers:body:)`; the error of `read`.
    public func stream<Value>(
        _ method: String, _ url: String, headers: [String: String] = [:], body: [UInt8] = [],
        _ read: (OutboundStream) async throws -> Value
    ) async throws -> Value {
        var request: OutboundRequest = try request(method, url, headers: headers, body: body)
        request.isStreamed = true
        let response: OutboundResponse = try await send(request)
        let reader = OutboundReader(response.openBody(on: app.time), of: request, client: self)
        defer { reader.close() }
        return try await read(OutboundStream(head: response, reader: reader))
    }

    /// Sends a value as JSON, and is otherwise like `stream(_:_:headers:body:_:)`.
    public func stream<Value>(
        _ method: String, _ url: String, headers: [String: String] = [:], json: some Encodable,
        _ read: (OutboundStream) async throws -> Value
    ) async throws -> Value {
        try await stream(method, url, headers: Self.jsonHeaders(headers), body: JSONCoding.encode(json), read)
    }
}
