/// The token buckets for the rates in `HTTP2Limits`.
struct HTTP2FloodGuards: Sendable {
    /// The number of DATA bytes that refund one ping token.
    static let bytesPerPing = 1_024
    /// The WINDOW_UPDATE tokens that each sent DATA frame refunds. It also refunds one ping token.
    static let updatesPerData = 4
    /// A sent DATA frame below this size refunds no tokens if it exhausts the stream's window.
    static let dribbleBytes = 256

    /// The tokens for late frames that each closed stream refunds.
    static let latePerStream = 4

    var resets: HTTP2TokenBucket
    var settings: HTTP2TokenBucket
    var pings: HTTP2TokenBucket
    var emptyData: HTTP2TokenBucket
    var windowUpdates: HTTP2TokenBucket
    var ignored: HTTP2TokenBucket
    var late: HTTP2TokenBucket

    init(_ limits: HTTP2Limits, now: Int64) {
        resets = HTTP2TokenBucket(limits.resets, now: now)
        settings = HTTP2TokenBucket(limits.settings, now: now)
        pings = HTTP2TokenBucket(limits.pings, now: now)
        emptyData = HTTP2TokenBucket(limits.emptyData, now: now)
        windowUpdates = HTTP2TokenBucket(limits.windowUpdates, now: now)
        ignored = HTTP2TokenBucket(limits.ignored, now: now)
        late = HTTP2TokenBucket(limits.late, now: now)
    }
}
