import ApusChannels
import ApusNet
import ApusPrimitives
public import ApusRPC
import ApusResilience
public import ApusTransactions
public import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

extension Participant where Request: Encodable {
    /// A participant that gets each operation as a POST of JSON.
    ///
    /// - Parameters:
    ///   - url: `http` or `https`.
    ///   - others: for operations that have a URL of their own.
    ///   - headers: sent with each call, such as `Authorization`.
    ///   - client: nil uses a client that the whole process shares. A custom client must not follow redirects.
    /// - Throws: `invalidCall` for an invalid URL.
    public static func http(
        _ url: String, others: [SagaOperation: String] = [:], headers: [String: String] = [:], client: HTTPClient? = nil
    ) throws -> Participant {
        let (usual, others) = (try HTTPCall.Target(url), try others.mapValues(HTTPCall.Target.init))
        return Participant { request, context in
            let call = try HTTPCall(request, context, headers: headers)
            return try await call.post(to: others[context.operation] ?? usual, by: client ?? HTTPCall.client)
        }
    }

    /// Like `http`, but for a service that `client` discovers by name, with its load balancing and its breakers.
    ///
    /// - Parameter others: for operations that have a path of their own.
    /// - Throws: `invalidCall` for a path that does not begin with "/".
    public static func service(
        _ name: String, path: String, others: [SagaOperation: String] = [:], headers: [String: String] = [:],
        client: ServiceClient
    ) throws -> Participant {
        guard path.hasPrefix("/"), others.values.allSatisfy({ $0.hasPrefix("/") }) else {
            throw ParticipantError(.invalidCall, "the paths of the participant \(name) must begin with /")
        }
        return Participant { request, context in
            let (call, path) = (try HTTPCall(request, context, headers: headers), others[context.operation] ?? path)
            let subject = name + path.prefix { $0 != "?" }
            let response: ServiceResponse
            do {
                response = try await client.send(
                    ServiceRequest("POST", call.addingQuery(to: path), headers: call.headers, body: call.body), to: name
                )
            } catch let problem as Problem {
                throw ParticipantError(
                    .failed, "\(subject): \(problem)", retryAfter: problem.retryAfter, cause: problem)
            }
            return try HTTPCall.reply(
                of: subject, status: response.status, retryAfter: response.header("retry-after"), body: response.body)
        }
    }
}

struct HTTPCall {
    struct Target {
        let url: String
        /// The URL for error messages, without the query, which may be secret.
        let subject: String

        init(_ url: String) throws {
            guard let parts = URLComponents(string: url, encodingInvalidCharacters: false),
                ["http", "https"].contains(parts.scheme), let host = parts.host, !host.isEmpty,
                (1...65_535).contains(parts.port ?? 80), parts.fragment == nil, parts.user == nil
            else {
                throw ParticipantError(
                    .invalidCall,
                    "a participant's URL must be http[s]://host[:port]/path[?query]; credentials belong in a header")
            }
            self.url = url
            subject = host + (parts.port.map { ":\($0)" } ?? "") + parts.path
        }
    }

    static let maxReplyBytes = 1 << 20
    /// The maximum length of a response body that is used as an error's reason.
    private static let maxReasonBytes = 400
    /// The timeout of a call that has no deadline.
    private static let longestWait = Duration.seconds(60)

    /// Never shut down: it lives as long as the process.
    static let client: HTTPClient = .make {
        $0.connectionPool.idleTimeout = .seconds(20)
        $0.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 256
        // The step has a span and a retry policy of its own.
        $0.tracing.tracer = nil
    }

    let headers: [(name: String, value: String)]
    let body: [UInt8]
    private let query: String

    init(_ request: some Encodable, _ context: SagaContext, headers: [String: String]) throws {
        body = try JSONCoding.encode(request)
        query = CallField.allCases.map { "\($0.rawValue)=\(ServiceRequest.pathSegment($0.value(in: context)))" }
            .joined(separator: "&")
        self.headers =
            headers.sorted { $0.key < $1.key }.map { ($0.key, $0.value) } + [
                ("content-type", "application/json"), ("idempotency-key", CallField.escaped(context.idempotencyKey)),
                (SagaContext.fencingTokenHeader, String(context.fencingToken)),
            ]
    }

    func addingQuery(to target: String) -> String { target + (target.contains("?") ? "&" : "?") + query }

    func post(to target: Target, by client: HTTPClient) async throws -> ParticipantReply {
        var message = HTTPClientRequest(url: addingQuery(to: target.url))
        (message.method, message.headers, message.body) = (.POST, HTTPHeaders(headers), .bytes(ByteBuffer(bytes: body)))
        client.passTraceOn(in: &message)
        let now = TimeSource.continuous.now()
        let deadline = Deadline.current ?? Deadline(after: Self.longestWait, from: now)
        message.headers.add(name: Deadline.headerName, value: deadline.headerValue(at: now))
        let (response, reply): (HTTPClientResponse, ByteBuffer)
        do {
            response = try await client.execute(message, timeout: TimeAmount(deadline.remaining(at: now)))
            reply = try await response.body.collect(upTo: Self.maxReplyBytes)
        } catch {
            try Task.checkCancellation()
            let reason =
                error is NIOTooManyBytesError
                ? "the reply has more than \(Self.maxReplyBytes) bytes" : ErrorText.describe(error)
            throw ParticipantError(.failed, "\(target.subject): \(reason)", cause: error)
        }
        return try Self.reply(
            of: target.subject, status: Int(response.status.code),
            retryAfter: response.headers.first(name: "retry-after"),
            body: Array(reply.readableBytesView))
    }

    static func reply(of subject: String, status: Int, retryAfter: String?, body: [UInt8]) throws -> ParticipantReply {
        let meaning: Int = (200...299).contains(status) ? Self.status(inBody: body) ?? status : status
        if (200...299).contains(meaning), meaning != 202 { return ParticipantReply(bytes: body) }
        let detail =
            (try? JSONCoding.decode(Problem.self, from: body))?.detail
            ?? String(decoding: body.prefix(maxReasonBytes), as: UTF8.self).trimmingCharacters(
                in: .whitespacesAndNewlines)
        let reason = "\(subject) responded with \(status)" + (detail.isEmpty ? "" : ": \(detail)")
        let delay = retryAfter.flatMap { Problem(status: status, headers: ["Retry-After": $0]).retryAfter }
        switch meaning {
        case 202, 425: throw SagaWait(stillRunning: reason, pause: delay)
        case 409: throw ParticipantError(.refused, reason)
        default: throw ParticipantError(.failed, reason, retryAfter: delay)
        }
    }

    /// Returns the status that a participant of DTM means by `{"dtm_result": "FAILURE"}` or `"ONGOING"`, or by that word
    /// alone. DTM searches the whole body for these words, but that would let a user's text reject a step.
    private static func status(inBody body: [UInt8]) -> Int? {
        let statuses: [String: Int] = ["FAILURE": 409, "ONGOING": 425]
        let text = String(decoding: body, as: UTF8.self)
        guard statuses.keys.contains(where: { text.utf8.firstRange(of: $0.utf8) != nil }) else { return nil }
        guard case .object(let members)? = try? JSONCoding.decode(JSONValue.self, from: body) else {
            return statuses[text.trimmingCharacters(in: CharacterSet.whitespacesAndNewlines.union(["\""]))]
        }
        return (members["dtm_result"] ?? members["dtmResult"])?.stringValue.flatMap { statuses[$0] }
    }
}
