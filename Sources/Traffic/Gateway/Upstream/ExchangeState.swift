/// The state machine that decides whether a request is retried or fails. `Exchange` performs the I/O.
struct ExchangeState: Hashable {
    enum Phase: Hashable {
        /// The attempt is choosing or connecting to an instance. The next phase is `sending` or `finished`.
        case connecting
        /// The request, or a part of it, has been sent. The next phase is `responding`, `connecting` or `finished`.
        case sending
        /// The response head has been sent to the client, so no retry is possible. Leads to `finished`.
        case responding
        /// The request got its response, failed or was abandoned. This phase is final, and ignores further events.
        case finished
    }

    enum Loss: Hashable, CaseIterable {
        /// The connection was never established, so the instance has received nothing.
        case notConnected
        /// The connection ended before the response head was complete. The instance may have executed the request.
        case closedBeforeResponse
        /// The connection ended in the middle of a body, or carried something other than HTTP.
        case broken
    }

    enum Verdict: Hashable {
        case ignore
        /// Send the request again, to another instance if there is one.
        case retry
        /// Resend to the same instance, which is healthy. It only closed an idle connection or sent REFUSED_STREAM.
        case retryFresh
        case fail(Failure)
        /// Abort the partly sent response, so that the client does not mistake it for complete.
        case truncate
    }

    /// The failures for which the gateway generates the error response itself (a local reply).
    enum Failure: Hashable {
        /// No instance is registered or reachable, so none has received the request.
        case unavailable
        /// An instance may have executed the request but did not respond, and no further attempt is possible.
        case connectionLost
        case badResponse
        case timedOut
        /// No connection could be made, and the retry budget is exhausted. No instance has received the request.
        case retryDenied
        /// The connection was lost before the response, and the retry budget is exhausted.
        case retryDeniedAfterLoss
        case bodyTimedOut
        /// The service's connection pool has too many requests in progress, or too many waiting for a connection.
        case overloaded
    }

    private(set) var phase = Phase.connecting
    /// The number of attempts that count towards `maxAttempts`.
    private(set) var attempts = 0
    /// Whether all of the body received so far is buffered for a retry.
    private(set) var canReplay = true
    private(set) var requestComplete = false
    private(set) var usesKeptConnection = false
    private(set) var mustConnectAnew = false
    /// Whether an instance may have executed the request during an attempt that failed.
    private(set) var mayHaveActed = false
    let isRepeatable: Bool
    let maxAttempts: Int
    /// Whether the request is idempotent. If a reused connection closes before the response, an idempotent request may
    /// be retried even when `retriesResets` is false.
    var isIdempotent = true
    var retriesConnects = true
    var retriesResets = true
    /// Whether the attempt uses HTTP/2, where the instance can reject a request unprocessed with REFUSED_STREAM.
    var mayBeRefused = false
    /// Whether resends are exempt from `maxAttempts`. A resend is a retry on the same instance, after that instance has
    /// closed a reused connection or sent REFUSED_STREAM.
    var resendsForFree: Bool = false
    private var wasRefused = false
    /// Whether a new connection is being made in place of one that the instance has closed.
    private var isReconnecting: Bool = false

    init(isRepeatable: Bool, maxAttempts: Int) {
        self.isRepeatable = isRepeatable
        self.maxAttempts = max(1, maxAttempts)
    }

    /// Whether the request may be sent again after a part of it has been sent.
    var isSafeToRepeat: Bool { isRepeatable && canReplay }

    /// Whether the request could be resent if a pooled connection turns out to have been closed by the instance.
    var survivesIdleClose: Bool { isIdempotent && (resendsForFree || attempts < maxAttempts) }

    /// Whether the arriving request body must be buffered, so that it can be sent later or sent again.
    var keepsReplay: Bool { phase == .connecting || (phase == .sending && canReplay && (isRepeatable || mayBeRefused)) }

    mutating func attemptStarted() {
        guard phase == .connecting else { return }
        attempts += 1
    }

    /// Records that the request head is being sent. `kept` is true if the connection was reused from the pool.
    mutating func connected(kept: Bool) {
        guard phase == .connecting else { return }
        usesKeptConnection = kept
        isReconnecting = false
        phase = .sending
    }

    /// Called when the buffered request body is discarded, after which the request can no longer be retried.
    mutating func replayLost() { canReplay = false }

    mutating func requestCompleted() { requestComplete = true }

    mutating func noInstanceAvailable() -> Verdict {
        phase == .connecting ? fail(mayHaveActed ? .connectionLost : .unavailable) : .ignore
    }

    /// Called when a `.retry` verdict cannot be carried out, because the retry budget is exhausted.
    mutating func retryDenied() -> Verdict {
        phase == .connecting ? fail(mayHaveActed ? .retryDeniedAfterLoss : .retryDenied) : .ignore
    }

    var mayRetryElsewhere: Bool { phase == .sending && isSafeToRepeat && attempts < maxAttempts }

    mutating func lost(_ loss: Loss) -> Verdict {
        switch (phase, loss) {
        case (.finished, _):
            return .ignore
        case (.responding, _):
            phase = .finished
            return .truncate
        case (.connecting, _):
            // A failed reconnect (after the instance closed a connection) does not count towards `maxAttempts`.
            // Decrement `attempts` here, unless `resend()` has already done so because `resendsForFree` is set.
            if isReconnecting, !resendsForFree, attempts > 1 { attempts -= 1 }
            isReconnecting = false
            guard attempts < maxAttempts, retriesConnects else { return noInstanceAvailable() }
            return .retry
        case (.sending, .notConnected):
            return .ignore  // This attempt is connected, so the event belongs to an earlier one.
        case (.sending, .closedBeforeResponse):
            mayHaveActed = true
            guard isSafeToRepeat else { return fail(.connectionLost) }
            if usesKeptConnection, retriesResets || isIdempotent, mayResend {
                mustConnectAnew = true
                return resend()
            }
            guard attempts < maxAttempts, retriesResets else { return fail(.connectionLost) }
            phase = .connecting
            return .retry
        case (.sending, .broken):
            return fail(.badResponse)
        }
    }

    /// Handles an HTTP/2 stream that the instance rejected without processing it. The first time, the request is resent
    /// to the same instance, because a healthy instance also rejects streams while it closes a connection gracefully.
    mutating func refused() -> Verdict {
        guard phase == .sending else { return lost(.broken) }
        phase = .connecting
        guard canReplay, mayResend else { return noInstanceAvailable() }
        guard !wasRefused else { return lost(.notConnected) }
        wasRefused = true
        return resend()
    }

    private var mayResend: Bool { resendsForFree || attempts < maxAttempts }

    private mutating func resend() -> Verdict {
        if resendsForFree { attempts -= 1 }
        isReconnecting = true
        phase = .connecting
        return .retryFresh
    }

    mutating func overflowed() -> Verdict {
        phase == .connecting ? fail(mayHaveActed ? .connectionLost : .overloaded) : .ignore
    }

    mutating func attemptTimedOut(wantsRetry: Bool) -> Verdict {
        guard phase == .sending else { return .ignore }
        guard wantsRetry, mayRetryElsewhere else { return fail(.timedOut) }
        mayHaveActed = true
        phase = .connecting
        return .retry
    }

    /// Decides whether to retry when a response head arrives. `.ignore` means no retry: the client gets this response.
    ///
    /// - Parameter wantsRetry: whether another attempt might succeed.
    mutating func responded(wantsRetry: Bool) -> Verdict {
        guard phase == .sending else { return .ignore }
        if wantsRetry, mayRetryElsewhere {
            phase = .connecting
            return .retry
        }
        phase = .responding
        return .ignore
    }

    /// Handles the expiry of a deadline. Pass true for `waitsForClient` if the gateway was waiting for more of the
    /// request body, which makes the timeout the client's fault.
    mutating func deadlinePassed(waitsForClient: Bool) -> Verdict {
        switch phase {
        case .connecting, .sending: fail(waitsForClient && !requestComplete ? .bodyTimedOut : .timedOut)
        case .responding, .finished: .ignore
        }
    }

    mutating func stalled() -> Verdict {
        guard phase == .responding else { return .ignore }
        phase = .finished
        return .truncate
    }

    /// Called when the response is complete, the client is gone, or the rest of the request's body was rejected.
    mutating func finish() { phase = .finished }

    private mutating func fail(_ failure: Failure) -> Verdict {
        phase = .finished
        return .fail(failure)
    }
}
