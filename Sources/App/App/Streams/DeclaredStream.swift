import ApusPrimitives
package import HTTPTypes
import NIOCore

/// A stream of server-sent events, and the handler of its route.
struct DeclaredStream: Sendable {
    /// Keeps the head of a request as it was before `App.middleware`, which may change it, for later checks.
    struct OriginalHead: RouterMiddleware {
        @TaskLocal static var current: HTTPRequest?

        func handle(
            _ request: Request, context: ServiceContext,
            next: @concurrent (Request, ServiceContext) async throws -> Response
        ) async throws -> Response {
            try await Self.$current.withValue(request.head) { try await next(request, context) }
        }
    }

    let path: String
    let audience: AudienceCheck
    /// Runs the rules of the audience, if there are any and `key` does not run them.
    let rules: (@Sendable (NoContent) async throws -> Void)?
    let input: any (Codable & Sendable).Type
    let output: any (Codable & Sendable).Type
    let topics: [String]
    /// Returns the key of a client. In a partitioned component it calls the owner of the input.
    let key: RESTMethod?
    let messages: @Sendable (Message) throws -> [StreamLog.Row]

    /// Returns the name under which the log has the messages for a key and user. As a hash, it compares them byte by byte.
    static func channel(of path: String, _ key: String?, _ user: String?) throws -> String {
        try Fingerprint.of([RequestRules.key("GET", path), key, user] as [String?])
    }

    /// Returns nil if the event sends nothing.
    func addition(for event: Message) throws -> StreamLog.Addition? {
        let rows: [StreamLog.Row] = try messages(event)
        guard !rows.isEmpty else { return nil }
        return StreamLog.Addition(source: try event.id.isEmpty ? nil : Fingerprint.of([path, event.id]), rows: rows)
    }

    /// Admits a client. The port's timeout and concurrency limit end with this call, before the body is written.
    func respond(to request: Request, _ context: ServiceContext, from hub: StreamHub) async throws -> Response {
        try await audience.handle(request, context: context) { request, context in
            let channels: [String] = try await channels(for: request, context)
            let position: Int64? = request.headers[.lastEventID].flatMap { $0.isEmpty ? nil : Int64($0) ?? -1 }
            let connectedAt: Int64 = request.headers[.streamConnectedAt].flatMap { Int64($0) } ?? .max
            guard let first = try await hub.log.page(after: position, of: channels, connectedAt: connectedAt) else {
                throw Problem("missed-events", status: 410, detail: "Connect without this Last-Event-ID, and reload.")
            }
            var headers: HTTPFields = [.contentType: "text/event-stream", .cacheControl: "no-store, no-transform"]
            if request.headers[.prefer] == "wait=0" {
                let body = ResponseBody { writer in
                    try await hub.send(first, maxBytes: StreamLog.maxPageBytes) { try await writer.write($0) }
                    try await writer.finish(nil)
                }
                return Response(status: .ok, headers: headers, body: body)
            }
            let user: String? = Caller.current.subject
            let head: HTTPRequest = OriginalHead.current ?? request.head
            let follower = StreamHub.Follower(caller: RequestLimit.client(user), user: user, channels: channels) {
                try await check(head, context, stillGets: channels, at: hub.port.withLock { $0 })
            }
            if let problem = hub.rejection(of: follower.caller) { throw problem }
            headers[.endlessStream] = "1"
            headers[HTTPField.Name("x-accel-buffering")!] = "no"
            let body = ResponseBody { writer in
                var follower: StreamHub.Follower = follower
                follower.direct = DirectBodyWriter(beside: writer)
                // After any failure the client connects again, and then gets its status.
                try? await hub.follow(follower, from: first) { try await writer.write($0) }
                try await writer.finish(nil)
            }
            return Response(status: .ok, headers: headers, body: body)
        }
    }

    /// Returns the channels of the current caller, or throws the error of a rule or of the key closure.
    private func channels(for request: Request, _ context: ServiceContext) async throws -> [String] {
        try await rules?(NoContent())
        let json: ByteBuffer? = try await key?.answer(
            path: key?.pathNames.map { context.parameters.get($0) ?? "" } ?? [], query: request.uri.query ?? "",
            headers: [], body: request.body.collect(upTo: context.maxUploadSize))
        let chosen: String? = try json.map { try JSONCoding.decode(String.self, from: $0.readableBytesView) }
        return try Set([nil, Caller.current.subject]).map { try Self.channel(of: path, chosen, $0) }.sorted()
    }

    /// Takes a client's request through all that admitted it: its token, `App.middleware`, the audience and the key
    /// closure. It throws unless they lead to the same channels, and so to the same user and key.
    private func check(
        _ head: HTTPRequest, _ context: ServiceContext, stillGets admitted: [String], at port: StreamHub.Port
    ) async throws {
        var caller: Caller = .anonymous
        if let authenticator = port.authenticator {
            caller = try await Revocations.$trustsWatch.withValue(true) {
                try await authenticator.caller(of: head)
            }
        }
        var context: ServiceContext = context
        context.identity = caller.subject.map { Identity(subject: $0, attributes: caller.claims) }
        // A middleware rejects a request by an error, or by a response of its own.
        let current: Locked<[String]?> = Locked(nil)
        var respond: @Sendable @concurrent (Request, ServiceContext) async throws -> Response = { request, context in
            let found: [String] = try await channels(for: request, context)
            current.withLock { $0 = found }
            return Response(status: .ok)
        }
        for middleware in (port.middleware + [audience]).reversed() {
            respond = { [next = respond] in try await middleware.handle($0, context: $1, next: next) }
        }
        let response: Response = try await Caller.$current.withValue(caller) {
            try await respond(Request(head: head, body: RequestBody(buffer: ByteBuffer())), context)
        }
        guard response.status == .ok, current.withLock({ $0 }) == admitted else { throw CancellationError() }
    }
}

extension HTTPField.Name {
    package static let lastEventID: Self = Self("last-event-id")!
    package static let prefer: Self = Self("prefer")!
    /// Lets the client of a test, which only pretends to stay connected, read the transient messages after a position.
    package static let streamConnectedAt: Self = Self("apus-connected-at")!
    /// Marks a response whose body does not end, so that a test does not wait for it.
    package static let endlessStream: Self = Self("apus-stream")!
}
