import ApusPlacement

/// A server in a client's list, with its load-balancing attributes.
public struct GRPCBackend: Hashable, Sendable {
    public var endpoint: GRPCEndpoint
    /// The server's share of the calls relative to the others, usually 100; 0 means no calls. Pick-first ignores it.
    public var weight: Int
    /// The server's zone. A client prefers the servers in `GRPCClientSettings.zone`, unless it uses pick-first.
    public var zone: String?

    public init(_ endpoint: GRPCEndpoint, weight: Int = 100, zone: String? = nil) {
        self.endpoint = endpoint
        self.weight = weight
        self.zone = zone
    }
}

extension EndpointTable.Endpoint {
    init(_ backend: GRPCBackend) {
        self.init(id: backend.endpoint.description, weight: backend.weight, zone: backend.zone)
    }
}

extension EndpointTable.Outcome {
    /// A missed deadline counts as a failure of the server only if the call ran for at least this long.
    static let blameAfter = Duration.milliseconds(500)

    init(_ error: GRPCError, after duration: Duration) {
        self =
            switch (error.code, error.reach) {
            case (_, .notSent), (.cancelled, _): .ignored
            case (_, .refused), (.resourceExhausted, _): .refused
            case (.deadlineExceeded, _): duration < Self.blameAfter ? .ignored : .failure
            case (.unavailable, .unknown): .unreachable
            case (.unavailable, _), (.internalError, _), (.unknown, _), (.dataLoss, _): .failure
            default: .success
            }
    }
}
