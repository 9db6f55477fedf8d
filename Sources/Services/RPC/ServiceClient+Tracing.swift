import ApusCoordination
import ApusObservability

extension ServiceClient {
    @inline(never)
    func tracedAttempt(
        _ call: ClientCall, on lease: ClientEndpoints.Lease, _ exchange: ClientCall.Exchange
    ) async throws -> Attempt {
        try await TraceContext.next().run {
            try await attempt(call, on: lease, exchange)
        } failure: { attempt in
            switch attempt {
            case .reply(.output): nil
            case .reply(.response(let response)): response.status >= 500 ? Self.reason(of: response) : nil
            case .failure(let failure): failure.response.map(Self.reason) ?? failure.reason
            }
        } facts: {
            var attributes: [TelemetryAttribute] = [
                .init("peer.service", call.service), .init("peer.instance", lease.instance.id),
            ]
            // Omit the query, which often holds secrets.
            if let path = call.path { attributes.append(.init("url.path", String(path.prefix { $0 != "?" }))) }
            return SpanFacts(call.name, .client, attributes)
        }
    }

    private static func reason(of response: ServiceResponse) -> String {
        "\(response.status) \(response.problem?.detail ?? "")"
    }
}
