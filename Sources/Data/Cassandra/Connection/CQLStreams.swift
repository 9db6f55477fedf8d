import ApusPrimitives
import ApusResilience
import NIOCore

/// The pending requests of one connection by stream ID, and the liveness of its node.
///
/// An ID stays in use until its response arrives, even after cancellation, so that no other caller gets that response.
struct CQLStreams {
    struct Request {
        let waiter: Waiter<CQLFrame>
        let bytes: Int
        let sent: MonotonicTime
    }

    enum Health {
        case fine
        /// A heartbeat is in the outbox.
        case asking
        /// The heartbeat is overdue, and the caller must probe the node on a new connection.
        case probing
        case silent
        /// Half of the stream IDs are held by requests that will never get a response.
        case clogged
    }

    private static let heartbeat: Int16 = 0
    /// The heartbeat interval of an idle connection, which keeps firewalls from dropping it.
    private static let maxIdle = Duration.seconds(30)
    /// How long a heartbeat to a live node may be overdue, at least. A firewall may have dropped the connection.
    static let maxStall: Duration = .seconds(30)

    private(set) var failure: CassandraError?
    private let settings: CassandraSettings
    private let maxStreams: Int
    private var requests: [Int16: Request] = [:]
    private var free: [Int16] = []
    private var bytes = 0
    private var outbox = ByteBuffer()
    /// When the node last sent anything, or a request was sent on an idle connection.
    private var lastActivity: MonotonicTime
    /// When the pending heartbeat was sent, or bytes last arrived since.
    private var asked: MonotonicTime?
    /// When the pending probe began.
    private var probed: MonotonicTime?
    /// When a probe last succeeded.
    private var confirmed: MonotonicTime?

    init(_ settings: CassandraSettings, at now: MonotonicTime) {
        (self.settings, lastActivity) = (settings, now)
        maxStreams = min(max(settings.maxStreams, 1), Int(Int16.max))
    }

    /// - Returns: whether the outbox was empty, so that the caller must schedule a write.
    mutating func append(_ frame: CQLFrame, for waiter: Waiter<CQLFrame>, at now: MonotonicTime) throws(CassandraError)
        -> Bool
    {
        if let failure { throw failure }
        let size = frame.body.readableBytes
        guard requests.count < maxStreams, requests.isEmpty || bytes + size <= settings.maxPendingBytes else {
            throw CassandraError(
                .overloaded, "\(requests.count) requests of \(bytes) bytes wait for a node", retry: .after(.seconds(1)))
        }
        if requests.isEmpty { lastActivity = now }
        let (stream, wasEmpty) = (free.popLast() ?? Int16(requests.count + 1), outbox.readableBytes == 0)
        requests[stream] = Request(waiter: waiter, bytes: size, sent: now)
        bytes += size
        frame.write(stream: stream, to: &outbox)
        return wasEmpty
    }

    mutating func takeOutbox() -> ByteBuffer { exchange(&outbox, with: ByteBuffer()) }

    mutating func recordActivity(at now: MonotonicTime) {
        lastActivity = now
        probed = nil
        if asked != nil { asked = now }
    }

    mutating func confirm(at now: MonotonicTime) {
        probed = nil
        confirmed = now
    }

    /// Frees the stream, and returns its waiter, or nil for a heartbeat.
    mutating func finish(_ stream: Int16) throws(CassandraError) -> Waiter<CQLFrame>? {
        if stream == Self.heartbeat, asked.take() != nil { return nil }
        guard let request = requests.removeValue(forKey: stream) else {
            throw .unexpected("nothing was asked on stream \(stream)")
        }
        free.append(stream)
        bytes -= request.bytes
        return request.waiter
    }

    /// A busy node queues heartbeats behind queries, so only a failed probe shows that it is down.
    mutating func check(at now: MonotonicTime) -> Health {
        if requests.count > maxStreams / 2,
            requests.values.count(where: { now - $0.sent > settings.timeout }) > maxStreams / 2
        {
            return .clogged
        }
        if let probed { return now - probed >= settings.maxSilence / 2 ? .silent : .fine }
        if let asked {
            if now - asked >= max(Self.maxStall, settings.timeout, settings.maxSilence) { return .silent }
            guard now - asked >= settings.maxSilence / 6,
                confirmed.map({ now - $0 >= settings.maxSilence / 2 }) ?? true
            else { return .fine }
            probed = now
            return .probing
        }
        guard now - lastActivity >= (requests.isEmpty ? Self.maxIdle : settings.maxSilence / 3) else { return .fine }
        asked = now
        CQLFrame(opcode: .options).write(stream: Self.heartbeat, to: &outbox)
        return .asking
    }

    /// - Returns: the waiters of the pending requests; nil if the connection had already failed.
    mutating func fail(_ error: CassandraError) -> [Waiter<CQLFrame>]? {
        guard failure == nil else { return nil }
        (failure, outbox) = (error.with(mayHaveHappened: false), ByteBuffer())
        return exchange(&requests, with: [:]).values.map(\.waiter)
    }
}
