public import ApusPrimitives
public import ApusResilience

extension EndpointTable {
    public struct Configuration: Hashable, Sendable {
        public var balancing: Balancing
        /// Nil: an endpoint's zone does not matter.
        public var zone: ZonePreference?
        /// Of each endpoint; nil for none.
        public var breaker: CircuitBreaker.Configuration?
        /// When an endpoint that does worse than the others is ejected, and how it comes back; nil: none is.
        public var outliers: OutlierConfiguration?

        public init(
            balancing: Balancing = .leastRequest, zone: ZonePreference? = nil,
            breaker: CircuitBreaker.Configuration? = nil, outliers: OutlierConfiguration? = OutlierConfiguration()
        ) {
            self.balancing = balancing
            self.zone = zone
            self.breaker = breaker
            self.outliers = outliers
        }
    }

    /// What is known about a place that takes calls. One with another `id` or `address` is another endpoint, of which nothing
    /// is known yet.
    public struct Endpoint: Hashable, Sendable {
        /// Places it on the hash ring, and names it in errors.
        public var id: String
        public var address: String
        /// Share of the calls relative to the others, usually 100; 0 or less takes none.
        public var weight: Int
        public var zone: String?
        /// False while it cannot take a call: its connection is down, or a health check failed.
        public var isReady: Bool

        public init(id: String, address: String = "", weight: Int = 100, zone: String? = nil, isReady: Bool = true) {
            self.id = id
            self.address = address
            self.weight = weight
            self.zone = zone
            self.isReady = isReady
        }
    }

    /// Stands for an endpoint as long as it is listed, and never for another.
    public struct ID: Hashable, Sendable {
        let number: Int
    }

    /// Leave for one call to one endpoint; goes back with `finish`.
    public struct Lease: Hashable, Sendable {
        public let id: ID
        /// The place of the endpoint in the list of the last `update` before the choice.
        public let position: Int
        /// When the endpoint was chosen.
        public let started: MonotonicTime
        let permit: CircuitBreaker.Permit?
        let outlierPermit: OutlierPermit
    }

    /// How a call ended, for the endpoint.
    public enum Outcome: Hashable, Sendable, CaseIterable {
        /// It did its part, also when the caller was wrong, or another service behind it failed.
        case success
        /// It answered with an error of its own, or not in time.
        case failure
        /// It has too much to do, and refused the call before it began. Counts for ejection, which leaves enough endpoints in,
        /// and not for the breaker: under a general overload, all would open.
        case refused
        /// There was no connection, or it broke off. Can eject all endpoints but the last.
        case unreachable
        /// Says nothing about the endpoint: the caller went away.
        case ignored
    }

    /// What an outcome has changed, for logs and metrics.
    public struct Change: Sendable {
        /// Of the breaker of the endpoint that was called.
        public var breaker: CircuitBreaker.Transition?
        /// Endpoints that get no calls for a while from now on.
        public var ejected: [Ejection] = []

        public init() {}
    }

    public struct Ejection: Sendable {
        public let endpoint: Endpoint
        public let until: MonotonicTime
        public let reason: EjectionReason
    }

    /// What is left for another attempt.
    public enum Alternative: Hashable, Sendable {
        /// An endpoint that is expected to answer.
        case healthy
        /// Only ejected ones.
        case ejected
    }
}
