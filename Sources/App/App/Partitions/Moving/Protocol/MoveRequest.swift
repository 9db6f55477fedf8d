/// The only message of a resharding. It describes the caller's state, so a stale or duplicated one is harmless.
struct MoveRequest: Codable, Sendable, Equatable {
    struct Response: Codable, Sendable, Equatable {
        /// All slots that are `left` to the target. The log has their last change.
        var left: Set<Int> = []
        /// The slots in `arrived` whose events the source has published.
        var published: Set<Int> = []
        /// Whether the partition is at rest, and may be removed if the plan says so.
        var isFinished: Bool = false
        /// The reason why the request has failed. As an error, it would open the breaker that the component's calls share.
        var failure: String?
        /// The slots in `arriving` whose rows the source no longer has, because the target had confirmed them.
        var lost: Set<Int> = []
    }

    /// The version of the catalog. An owner rejects any but the one that it is carrying out.
    let version: Int
    /// The calling target, or nil to ask whether the called partition has finished.
    var target: Int?
    /// The slots that are `arrived` at the target.
    var arrived: Set<Int> = []
    /// The slots that the source should release if they are idle.
    var release: Set<Int> = []
    /// How long the source may hold new work on these back.
    var delayMilliseconds: Int = 0
    /// The slots that are `arriving` at the target.
    var arriving: Set<Int> = []

    var delay: Duration { .milliseconds(delayMilliseconds) }
}
