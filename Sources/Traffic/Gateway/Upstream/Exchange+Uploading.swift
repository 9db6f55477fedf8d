import ApusHTTP
import ApusTraffic
import NIOCore

// The timeouts of an upload, which can stall because the client stops sending or because the instance stops reading.
//
// Only the side that causes the stall times out: the client after `bodyTimeout`, the instance after the route's
// timeouts. Progress restarts these timeouts, so an upload may take any time in total.
//
// A client can also send a timeout of its own. One that is shorter than the route's timeout replaces it, and progress
// does not extend it. A longer one is ignored.
extension Exchange {
    private var isUploading: Bool { bodyDue != .distantFuture }

    /// Whether a chunked or large request body is still arriving. Such an upload may take any time as long as it makes
    /// progress, so the gateway does not send the route's timeout to the instance as a deadline.
    var isLongUpload: Bool {
        guard !state.requestComplete else { return false }
        guard case .bytes(let count) = request.head.body else { return request.head.body == .chunked }
        return count > worker.settings.maxReplayBytes
    }

    /// Restarts the upload's timeouts after progress: the client has sent body bytes, or the instance has read some.
    func uploadProgressed() {
        guard isUploading else { return }
        let now = NIODeadline.now()
        bodyDue = now + forwarding.limits.body
        restartInstanceTimeouts(at: now)
    }

    /// During a stalled upload, restarts the timeout of the party that is merely waiting. If the service instance has
    /// stopped reading, the client's timeout is restarted. If the client has stopped sending, the instance's timeouts
    /// are restarted.
    ///
    /// - Returns: true if an upload is in progress and the stalling party has not timed out yet.
    func excusesWaitingSide(at now: NIODeadline) -> Bool {
        guard isUploading else { return false }
        if holdsRequest { bodyDue = now + forwarding.limits.body } else { restartInstanceTimeouts(at: now) }
        return due > now
    }

    private func restartInstanceTimeouts(at now: NIODeadline) {
        if deadlineIsOurs { deadline = now + timeout }
        if upstream != nil, let limit = forwarding.retries.perTryTimeout { attemptDue = now + TimeAmount(limit) }
    }
}
