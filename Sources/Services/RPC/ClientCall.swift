import ApusPlacement

/// One call of a `ServiceClient`, with the state that its attempts share.
// Safe: `tries` is used only under the lock of the client's `endpoints`, and `partition` is set before any attempt.
final class ClientCall: @unchecked Sendable {
    enum Reply {
        /// The output of an `RPCMethod`. REST and JSON-RPC calls use `response` instead.
        case output(any RPCPayload)
        indirect case response(ServiceResponse)

        var status: Int { if case .response(let response) = self { response.status } else { 200 } }
    }

    typealias Exchange = @Sendable (ClientEndpoints.Lease) async throws -> Reply

    struct Routing {
        var key: String?
        /// Whether only the instance that `key` hashes to may get the call, even while that instance is failing.
        var isForOwner = false
        /// Prefers an instance in this process, which is reached by a function call.
        var prefersLocal = false
    }

    struct Tries {
        /// The first instance tried. Keeping it apart from `others` saves an array allocation for most calls.
        private var first: EndpointTable.ID?
        private var others: [EndpointTable.ID] = []
        var failure: Attempt.Failure?
        var failures = 0
        /// Whether the service's circuit breaker has already counted this call as failed.
        var isCounted = false

        /// The instances tried so far. It includes attempts still in flight, so that a hedged attempt avoids them too.
        var tried: [EndpointTable.ID] { first.map { [$0] + others } ?? [] }

        mutating func add(_ id: EndpointTable.ID) {
            if first == nil { first = id } else { others.append(id) }
        }

        mutating func forgetTried() {
            first = nil
            others = []
        }
    }

    let service: String
    let name: String
    /// The path and query of a call by HTTP.
    let path: String?
    /// The RPC protocol, or nil for HTTP. With an RPC protocol, an error response arrives as a thrown `Problem`.
    let wire: RPCWire?
    let isRepeatable: Bool
    let routing: Routing
    /// The number of the partition that gets the call; nil for a service without partitions.
    var partition: Int?
    var tries = Tries()

    init(
        _ name: String, of service: String, path: String? = nil, by wire: RPCWire? = nil, isRepeatable: Bool,
        routing: Routing
    ) {
        self.service = service
        self.name = name
        self.path = path
        self.wire = wire
        self.isRepeatable = isRepeatable
        self.routing = routing
    }
}
