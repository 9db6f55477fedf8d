public import ApusCoordination
package import ApusHTTP
public import ApusPlacement
public import ApusResilience

/// The bounds of a `ServiceClient`.
public struct ServiceClientSettings: Sendable {
    /// What every call of a service goes through; each service has a policy of its own. Its breaker is off, because each
    /// instance has one; on, it would look at the service as a whole. `ServiceClient.update` replaces it while in use.
    public var policy = ResiliencePolicy.Configuration(
        deadline: .seconds(10), bulkhead: Bulkhead.Configuration(),
        retry: RetryPolicy(baseDelay: .milliseconds(50), maxDelay: .seconds(1), jitter: .full),
        retryBudget: RetryBudget.Configuration())

    /// A longer answer is an error.
    public var maxResponseBytes = 4 * 1024 * 1024
    /// Whether a call by frames to a host in this process is a function call; false sends it through a socket.
    public var callsInProcess = true
    /// Whether calls by frames go to an instance in this process while it is healthy. It applies only with
    /// `callsInProcess`, with `Balancing.leastRequest`, and while all instances of the service have the same weight.
    public var prefersInProcess = true
    /// Whether calls made in a handler carry the bearer token of `Caller.current`, which the callee verifies again.
    /// Every service that this client calls can then act as that caller. `Caller.withToken` takes precedence.
    public var forwardsCaller: Bool = false
    /// How an instance is chosen for each call.
    public var balancing = Balancing.leastRequest
    /// Where the client runs, so that instances there are preferred; nil: all zones are alike.
    public var zone: ZonePreference?
    /// Of each instance.
    public var breaker = CircuitBreaker.Configuration()
    /// When an instance that does worse than the others is left out, and how it comes back. For each service.
    public var outliers = OutlierConfiguration()
    /// A deadline that passes counts against the instance only when it had at least this long to answer: of a caller that
    /// comes with hardly any time left, the instance is not to blame.
    public var blameAfter = Duration.milliseconds(500)
    /// The partition that the client belongs to. Without a `PartitionRoute.current`, calls to a partitioned service go
    /// only to this partition and epoch; with nil, they go to partition 1.
    public var partition: PartitionAnnouncement?
    /// For calls to instances that are in the mesh.
    package var mutualTLS: MutualTLS?

    public init() {}
}
