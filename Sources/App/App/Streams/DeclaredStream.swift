import ApusPrimitives
package import HTTPTypes
import NIOCore

/// A stream of server-sent events, and the handler of its route.
struct DeclaredStream: Sendable {
    /// A client gets nothing without a check of its token that is at most this old.
    private static let recheckInterval: Duration = .seconds(1)

    let path: String
    let audience: Audience
    let input: any (Codable & Sendable).Type
    let output: any (Codable & Sendable).Type
    let topics: [String]
    /// Returns the key of a client. In a partitioned component it calls the owner of the input.
    let key: RESTMethod?
    let messages: @Sendable (Message) throws -> [(key: String?, user: String?, data: String)]

    /// Returns the name under which the log has the messages for a key and user. As a hash, it compares them byte by byte.
    func channel(_ key: String?, _ user: String?) throws -> String {
        try Fingerprint.of([RequestRules.key("GET", path), key, user] as [String?])
    }

    /// Admits a client. The port's timeout and concurrency limit end with this call, before the body is written.
    func respond(to request: Request, _ context: ServiceContext, from hub: StreamHub) async throws -> Response {
        // The audience check also accepts the identity of a middleware, which has no token to check again.
        let verified: Caller = Caller.current
        return try await AudienceCheck(audience: audience).handle(request, context: context) { request, context in
            let json: ByteBuffer? = try await key?.answer(
                path: key?.pathNames.map { context.parameters.get($0) ?? "" } ?? [], query: request.uri.query ?? "",
                body: ByteBuffer())
            let chosen: String? = try json.map { try JSONCoding.decode(String.self, from: $0.readableBytesView) }
            let channels: [String] = try Set([nil, Caller.current.subject]).map { try channel(chosen, $0) }.sorted()
            let position: Int64? = request.headers[.lastEventID].flatMap { $0.isEmpty ? nil : Int64($0) ?? -1 }
            guard let first = try await hub.log.page(after: position, of: channels) else {
                throw Problem("missed-events", status: 410, detail: "Connect without this Last-Event-ID, and reload.")
            }
            var headers: HTTPFields = [.contentType: "text/event-stream", .cacheControl: "no-store, no-transform"]
            if request.headers[.prefer] == "wait=0" {
                let body = ResponseBody(byteBuffer: ByteBuffer(string: StreamHub.text(of: first)))
                return Response(status: .ok, headers: headers, body: body)
            }
            let caller: String = RequestLimit.client(Caller.current.subject)
            if let problem = hub.rejection(of: caller) { throw problem }
            headers[.endlessStream] = "1"
            headers[HTTPField.Name("x-accel-buffering")!] = "no"
            let fields: [String] = request.headers[values: .authorization]
            let body = ResponseBody { writer in
                var checked: MonotonicTime = hub.time.now()
                // After any failure the client connects again, and then gets its status.
                try? await hub.follow(channels, of: caller, from: first) { text in
                    if verified.subject != nil, hub.time.now() - checked >= Self.recheckInterval {
                        checked = hub.time.now()
                        try await Self.check(fields, stillBelongTo: verified, at: hub)
                    }
                    try await writer.write(ByteBuffer(string: text))
                }
                try await writer.finish(nil)
            }
            return Response(status: .ok, headers: headers, body: body)
        }
    }

    private static func check(_ fields: [String], stillBelongTo caller: Caller, at hub: StreamHub) async throws {
        guard let authenticate = hub.port.withLock({ $0.authenticate }) else { return }
        let current: Caller = try await Revocations.$trustsWatch.withValue(true) {
            try await Caller.authenticated(fields, by: authenticate)
        }
        guard current.subject == caller.subject, current.scopes == caller.scopes else { throw CancellationError() }
    }
}

extension HTTPField.Name {
    package static let lastEventID: Self = Self("last-event-id")!
    package static let prefer: Self = Self("prefer")!
    /// Marks a response whose body does not end, so that a test does not wait for it.
    package static let endlessStream: Self = Self("apus-stream")!
}
