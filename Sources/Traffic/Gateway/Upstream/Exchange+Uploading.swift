import ApusHTTP
import ApusTraffic
import NIOCore

// During an upload, only the side that the gateway is waiting for can time out: the client after `bodyTimeout`, or the
// instance after the route's timeouts. Progress restarts these timeouts, so they do not limit the upload's total time.
// If the client asked for a shorter timeout than the route's, that timeout is never restarted.
extension Exchange {
    private var isUploading: Bool { bodyDue != .distantFuture }

    /// Whether a chunked or large request body is still arriving. Such an upload can take arbitrarily long, so the
    /// route's timeout is not sent to the instance as a deadline.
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

    /// Restarts the timeout of the side that is not to blame for a stalled upload. If the instance is not reading
    /// (`holdsRequest`), the client cannot send, so the client's timeout restarts. Otherwise the instance's timeouts
    /// restart. Returns true if an upload is in progress and no deadline is now overdue.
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
