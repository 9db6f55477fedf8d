public import ApusPrimitives
public import ApusResilience

extension EndpointTable {
    public struct Configuration: Hashable, Sendable {
        public var balancing: Balancing
        /// Nil: an endpoint's zone does not matter.
        public var zone: ZonePreference?
        /// The settings of each endpoint's circuit breaker; nil for no breakers.
        public var breaker: CircuitBreaker.Configuration?
        /// The settings of outlier ejection; nil disables it.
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

    /// A destination of calls. One with a different `id` or `address` counts as a new endpoint, without history.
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

    /// Identifies an endpoint while it is listed, and is never reused.
    public struct ID: Hashable, Sendable {
        let number: Int
    }

    /// A permit for one call to one endpoint. Return it with `finish`.
    public struct Lease: Hashable, Sendable {
        public let id: ID
        /// The index of the endpoint in the list of the last `update` before the choice.
        public let position: Int
        /// When the endpoint was chosen.
        public let started: MonotonicTime
        let permit: CircuitBreaker.Permit?
        let outlierPermit: OutlierPermit
    }

    /// The outcome of a call, as it reflects on the endpoint.
    public enum Outcome: Hashable, Sendable, CaseIterable {
        /// The endpoint worked, even if the request was invalid or a service behind it failed.
        case success
        /// It responded with an error of its own, or timed out.
        case failure
        /// It is overloaded, and rejected the call before starting it. This counts for ejection, which always leaves
        /// enough endpoints, but not for the breaker, since a general overload would open all of them.
        case refused
        /// The connection failed or was lost. This can eject all endpoints but the last.
        case unreachable
        /// The call says nothing about the endpoint, because the caller cancelled it.
        case ignored
    }

    /// The state changes that an outcome caused, for logs and metrics.
    public struct Change: Sendable {
        /// The transition of the called endpoint's breaker.
        public var breaker: CircuitBreaker.Transition?
        /// The endpoints that were just ejected.
        package var ejected: [Ejection] = []

        public init() {}
    }

    package struct Ejection: Sendable {
        package let endpoint: Endpoint
        package let until: MonotonicTime
        package let reason: EjectionReason
    }

    /// The kind of endpoint that is left for another attempt.
    package enum Alternative: Hashable, Sendable {
        /// An endpoint that is expected to respond.
        case healthy
        /// Only ejected ones.
        case ejected
    }
}
