import ApusPrimitives
public import HTTPTypes

/// A client of a stream. It resumes by its last ID for each message, so it outlasts crashes, and holds up no clock.
public struct TestStream<Output: Decodable & Sendable>: Sendable {
    private let position: Locked<String>
    private let settle: @Sendable () async throws -> Void
    private let send: @Sendable (HTTPFields) async throws -> TestResponse
    private let headers: HTTPFields

    /// The ID from which another client would resume.
    public var lastEventID: String { position.withLock { $0 } }

    fileprivate init(
        _ headers: HTTPFields, _ lastEventID: String?, settle: @escaping @Sendable () async throws -> Void,
        send: @escaping @Sendable (HTTPFields) async throws -> TestResponse
    ) async throws {
        let given: String = lastEventID ?? headers[.lastEventID] ?? ""
        let head: String = try await Self.read(after: "", headers, send).id
        if !given.isEmpty { _ = try await Self.read(after: given, headers, send) }
        var fields: HTTPFields = headers
        fields[.streamConnectedAt] = head
        position = Locked(given.isEmpty ? head : given)
        self.settle = settle
        self.send = send
        self.headers = fields
    }

    /// Returns the next message, or nil if the events so far have sent none. It throws the `Problem` of a rejected client.
    public func next() async throws -> Output? {
        try await settle()
        let (id, data): (String, Substring?) = try await Self.read(after: lastEventID, headers, send)
        position.withLock { $0 = id }
        return try data.map { try JSONCoding.decode(Output.self, from: $0.utf8) }
    }

    private static func read(
        after lastEventID: String, _ headers: HTTPFields, _ send: @Sendable (HTTPFields) async throws -> TestResponse
    ) async throws -> (id: String, data: Substring?) {
        var fields: HTTPFields = headers
        fields[.prefer] = "wait=0"
        fields[.lastEventID] = lastEventID
        let response: TestResponse = try await send(fields)
        guard response.status == 200, let match = response.text.prefixMatch(of: /id: (\d+)\n(?:data: ([^\n]*))?/) else {
            throw response.problem ?? Problem(status: response.status, detail: "This is no stream.")
        }
        return (String(match.1), match.2)
    }
}

extension TestApp {
    /// Connects to a stream, like `request`. Its `next` first delivers the events that are due, without advancing the clock.
    ///
    /// - Throws: the `Problem` that a client gets, such as 410 for a `lastEventID` that is too old or unknown.
    public func stream<Output>(
        _ target: String, of output: Output.Type, headers: HTTPFields = [:], lastEventID: String? = nil,
        as user: String? = nil, scopes: [String]? = nil
    ) async throws -> TestStream<Output> {
        try await TestStream(
            headers, lastEventID, settle: { try await advance(by: .zero) },
            send: { try await request(.get, target, headers: $0, as: user, scopes: scopes) })
    }
}

extension ExploredApp {
    /// Connects to a stream, like `TestApp.stream`. Its `next` first waits like `settled`.
    public func stream<Output>(
        _ target: String, of output: Output.Type, headers: HTTPFields = [:], lastEventID: String? = nil,
        as user: String? = nil, scopes: [String]? = nil
    ) async throws -> TestStream<Output> {
        try await TestStream(
            headers, lastEventID, settle: { try await settled() },
            send: { try await request(.get, target, headers: $0, as: user, scopes: scopes) })
    }
}
