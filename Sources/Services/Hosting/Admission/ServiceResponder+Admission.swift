import ApusNet
import ApusPrimitives
import ApusRPC
import ApusResilience
import CoreMetrics
import HTTPTypes
import Hummingbird
import HummingbirdCore
import NIOCore

extension ServiceResponder {
    /// A request with a longer body counts as an upload, which has a separate concurrency limit.
    private static let maxSmallBodyBytes: Int = 16 << 10
    /// The bytes that a body counts with for the buffers of its connection, before a handler has read it.
    private static let readAheadBytes: Int = 128 << 10

    /// Whether `policy` has a rate limit, a bulkhead or load shedding.
    ///
    /// These limits must be checked before a request waits in the admission queue. The fast path for RPC methods
    /// (`HostSettings.servesMethodsDirectly`) would queue the request first, so it is not used when this is true.
    var policyLimitsRequests: Bool {
        let parts: ResiliencePolicy.Configuration = policy.configuration
        return parts.rateLimit != nil || parts.bulkhead != nil || parts.loadShedding != nil
    }

    /// Waits until the request is admitted, and then routes it.
    @inline(never)
    func whenAdmitted(_ request: Request, _ context: ServiceContext, on control: ConnectionControl, isHurried: Bool)
        async throws -> Response
    {
        var request: Request = request
        let length: Int? = request.declaredLength
        var isUpload: Bool = false
        if let length, length > 0 {
            // Read a small body before queuing, so that a slow sender does not hold a concurrency permit. If the body
            // is large or exempt from the read timeout, leave it unread and use the separate queue for uploads.
            isUpload = length > min(Self.maxSmallBodyBytes, context.maxUploadSize) || control.skipsReadTimeout
            if !isUpload { _ = try await request.collectBody(upTo: length) }
        } else if length == nil {
            let fields: HTTPFields = request.headers
            isUpload = fields.contains(.transferEncoding) || !Self.isRead(request.head) && fields.contains(.contentType)
        }
        guard let admission = admission(of: request.head, isUpload: isUpload) else {
            return try await routed(request, context)
        }
        let (caller, key): (Caller?, Int) = try await identify(request.head, from: context.remoteAddress, on: control)
        let reservation: BodyReservation? = try reserveBody(of: &request, context, on: control, for: key)
        defer { reservation?.release() }
        return try await admission.run(.init(isHurried: isHurried), client: key, connection: control, on: time) {
            try await CallerShares.$caller.withValue(key) { try await routed(request, context, as: caller) }
        }
    }

    /// Waits in the admission queue, and then calls `reply` to handle the request. `reply` gets the verified caller, if
    /// any, or the error that rejected the request. Used for requests that bypass Hummingbird's request loop.
    ///
    /// `reply` is a separate closure so that its large async stack frame is allocated only after the wait. A queued
    /// request therefore takes little memory.
    @inline(never)
    func whenAdmitted(
        _ request: DirectRequest, on channel: any Channel, _ control: ConnectionControl,
        reply: (Result<Caller?, any Error>) async -> DirectReply
    ) async -> DirectReply {
        let isUpload: Bool = request.body.readableBytes > Self.maxSmallBodyBytes
        guard let admission = admission(of: request.head, isUpload: isUpload) else { return await reply(.success(nil)) }
        let terms = Admission.Terms(
            deadline: request.arrival.deadline, priority: request.arrival.priority, isHurried: request.arrival.isHurried
        )
        control.beginHandler(until: request.arrival.deadline)
        defer { control.endHandler() }
        metrics.inFlight.increment()
        do {
            let (caller, key): (Caller?, Int) = try await identify(
                request.head, from: channel.remoteAddress, on: control)
            let reservation: BodyReservation? = isUpload ? try reserve(request.body.readableBytes, for: key) : nil
            defer { reservation?.release() }
            return try await admission.run(
                terms, client: key, connection: control,
                on: time, hasFailed: { $0.hasFailed }
            ) { () async -> DirectReply in
                metrics.inFlight.decrement()
                return await CallerShares.$caller.withValue(key) { await reply(.success(caller)) }
            }
        } catch {
            metrics.inFlight.decrement()
            return await reply(.failure(error))
        }
    }

    /// Counts a request's body against the budget of the process. Returns nil for a body that is known to be small.
    ///
    /// - Throws: `Problem` 503 if the caller has its share. Reading a body of unknown length may throw it later.
    @inline(never)
    func reserveBody(of request: inout Request, _ context: ServiceContext, on control: ConnectionControl, for key: Int)
        throws -> BodyReservation?
    {
        if let length: Int = request.declaredLength {
            guard length > Self.maxSmallBodyBytes else { return nil }
            let isHeld: Bool = length <= context.maxUploadSize && !control.isBodyStreamed
            return try reserve(isHeld ? length : min(length, Self.readAheadBytes), for: key)
        }
        guard request.headers.contains(.transferEncoding) || control.expectsDataFrames else { return nil }
        let reservation: BodyReservation = try reserve(Self.readAheadBytes, for: key)
        if control.isBodyStreamed { return reservation }
        let count: Locked<Int> = Locked(0)
        let counting: @Sendable (ByteBuffer) throws -> ByteBuffer = { chunk in
            count.withLock { $0 += chunk.readableBytes }
            try reservation.grow(to: count.withLock { $0 })
            return chunk
        }
        request.body = RequestBody(asyncSequence: request.body.map(counting))
        return reservation
    }

    private func reserve(_ bytes: Int, for key: Int) throws -> BodyReservation {
        try BodyReservation(bytes: bytes, for: key, budgetBytes: settings.current.maxTotalBodyBytes)
    }

    private func admission(of head: HTTPRequest, isUpload: Bool) -> Admission? {
        guard !Self.unlimitedPaths.contains(URI(head.path ?? "").path) else { return nil }
        return admissions[isUpload ? .upload : Self.isRead(head) ? .read : .write]
    }

    static func isRead(_ head: HTTPRequest) -> Bool { [.get, .head, .options].contains(head.method) }

    /// Verifies the token of a request before it is admitted, so that a client cannot get several shares by varying its
    /// headers or by logging in again. In the mesh, a policy may still change the headers, so nothing is verified yet.
    private func identify(_ head: HTTPRequest, from peer: SocketAddress?, on control: ConnectionControl) async throws
        -> (caller: Caller?, key: Int)
    {
        var caller: Caller?
        if let authenticator, mesh == nil { caller = try await authenticator.caller(of: head) }
        let key: Int = CallerKey.of(caller, head, from: peer, trustedProxies: trustedProxies)
        control.slot?.setCaller(key)
        return (caller, key)
    }
}
