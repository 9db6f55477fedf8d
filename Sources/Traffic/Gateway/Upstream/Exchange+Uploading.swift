import ApusHTTP
import ApusTraffic
import NIOCore

// While a request body is under way, only the side that the gateway waits for can time out: the client by
// `bodyTimeout`, the instance by the timeouts of the route. Only a client's own deadline limits the total time.
extension Exchange {
    private var isUploading: Bool { bodyDue != .distantFuture }

    /// Whether the upload may take arbitrarily long, so that the instance cannot be given a deadline for the request.
    var isLongUpload: Bool {
        guard !state.requestComplete else { return false }
        guard case .bytes(let count) = request.head.body else { return request.head.body == .chunked }
        return count > worker.settings.maxReplayBytes
    }

    /// Restarts the timeouts, because the client has sent more or the instance has taken more.
    func uploadProgressed() {
        guard isUploading else { return }
        let now = NIODeadline.now()
        bodyDue = now + forwarding.limits.body
        restartInstanceTimeouts(at: now)
    }

    /// Restarts the client's timeout if the instance delays the upload, and otherwise the instance's timeouts.
    /// Returns true if no timeout remains expired.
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
