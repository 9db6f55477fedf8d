import ApusObservability
import ApusPrimitives

/// Reads the body of an `OutboundStream` on demand, within its limits of time and size.
final class OutboundReader: Sendable {
    typealias Take<Element> = @Sendable (inout OutboundParser) throws(OutboundParser.ParseError) -> Element?

    private struct State {
        var parser: OutboundParser
        var isReading: Bool = false
        var isClosed: Bool = false
        /// Every later read throws it again, so that a broken body never seems to have ended.
        var failure: (any Error)?
    }

    private let body: OutboundBody
    private let request: OutboundRequest
    private let client: OutboundClient
    /// The caller's deadline, or the end of `maxStreamDuration` if that is earlier.
    private let end: Deadline
    private let began: MonotonicTime = TimeSource.continuous.now()
    private let state: Locked<State>

    init(_ body: OutboundBody, of request: OutboundRequest, client: OutboundClient) {
        let own = Deadline(after: client.maxStreamDuration, from: client.app.time.now())
        self.body = body
        self.request = request
        self.client = client
        end = min(client.callersDeadline ?? own, own)
        state = Locked(State(parser: OutboundParser(maxBytes: request.maxResponseBytes)))
    }

    /// Reads chunks until `take` returns an element, or returns nil at the end of the body.
    func next<Element>(_ take: Take<Element>) async throws -> Element? {
        try state.withLock { state in
            guard !state.isClosed else {
                throw AppError("a stream of `app.http` was read after its closure has returned")
            }
            guard !state.isReading else { throw AppError("a stream of `app.http` was read by two tasks concurrently") }
            if let failure = state.failure { throw failure }
            state.isReading = true
        }
        defer { state.withLock { $0.isReading = false } }
        do {
            while true {
                try Task.checkCancellation()
                let (element, hasEnded): (Element?, Bool) = try state.withLock {
                    (try take(&$0.parser), $0.parser.hasEnded)
                }
                if element != nil || hasEnded { return element }
                let chunk: [UInt8]? = try await nextChunk()
                if chunk == nil { body.close() }
                state.withLock { $0.parser.append(chunk) }
            }
        } catch {
            body.close()
            let failure: any Error = Task.isCancelled ? CancellationError() : problem(for: error)
            state.withLock { $0.failure = failure }
            throw failure
        }
    }

    /// Closes the body, and records its span.
    func close() {
        body.close()
        let problem: Problem? = state.withLock { state in
            state.isClosed = true
            return state.failure as? Problem
        }
        let host: String = request.host.label
        TraceContext.endLeaf(after: TimeSource.continuous.now() - began, hasFailed: problem != nil) {
            SpanFacts(
                "\(request.method) \(host) body", .internal, error: problem?.detail, [.init("server.address", host)])
        }
    }

    /// Only the wait for the server counts toward `idleTimeout`, and not the time that the caller takes for a chunk.
    private func nextChunk() async throws -> [UInt8]? {
        let time: TimeSource = client.app.time
        let limit: Deadline = min(end, Deadline(after: client.idleTimeout, from: time.now()))
        // The limit includes the caller's deadline, as far as that applies.
        return try await Deadline.$current.withValue(nil) { try await limit.run(on: time) { try await body.next() } }
    }

    private func problem(for error: any Error) -> Problem {
        var status: Int = 502
        var reason: String = ErrorText.describe(error)
        switch error {
        case OutboundParser.ParseError.tooLarge: return request.oversizedResponse
        case OutboundParser.ParseError.endsWithinEvent: reason = "it ends within an event"
        case let late as ResilienceError where late.code == .deadlineExceeded:
            status = 504
            reason =
                end.hasPassed(at: client.app.time.now())
                ? "the caller's deadline or `maxStreamDuration` has passed"
                : "nothing has arrived for \(DurationText.rounded(client.idleTimeout))"
        default: break
        }
        let detail: String = "The response from \(request.host.label) is incomplete: \(reason)"
        return .outside(status, detail, type: "urn:apus:problem:response-incomplete")
    }
}
