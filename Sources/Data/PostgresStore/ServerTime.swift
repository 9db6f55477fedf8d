/// The server's clock at a read of the log, in microseconds since 1970.
struct ServerTime: Sendable {
    let now: Int64
    /// When the server was started.
    let started: Int64
    /// When this process sent the query.
    let askedAt: ContinuousClock.Instant

    var age: Duration { .now - askedAt }
    /// The present time of the server, which is good enough to plan a read but not to end a lease.
    var estimate: Int64 { now + Int64(age / .microseconds(1)) }
}
