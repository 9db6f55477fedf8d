import ApusCoordination
import ApusObservability
import ApusPrimitives
import ApusResilience

extension ServiceClient {
    /// An attempt as a span.
    func tracedAttempt(_ request: ServiceRequest, on lease: ClientEndpoints.Lease) async throws -> Attempt {
        guard TelemetryRecorder.isOn else { return try await attempt(request, on: lease) }
        let instance = lease.instance
        return try await TraceContext.next().run {
            try await attempt(request, on: lease)
        } failure: { attempt in
            switch attempt {
            case .answer(let response): response.status >= 500 ? Self.reason(of: response) : nil
            case .failure(let failure): failure.response.map(Self.reason) ?? failure.reason
            }
        } facts: {
            var attributes: [TelemetryAttribute] = [
                .init("peer.service", instance.service), .init("peer.instance", instance.id),
            ]
            // Without the query, which often holds secrets.
            if request.exchange == nil {
                attributes.append(.init("url.path", String(request.path.prefix { $0 != "?" })))
            }
            return SpanFacts(request.name ?? "\(request.method) \(instance.service)", .client, attributes)
        }
    }

    private static func reason(of response: ServiceResponse) -> String {
        "\(response.status) \(response.problem?.detail ?? "")"
    }
}
