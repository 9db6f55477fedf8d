import ApusApp
import ApusObservability
import Foundation
import HTTPTypes

/// Links orders to their traces, for a developer who runs the shop and its console on their own machine.
struct TraceLinks: Sendable {
    let consolePort: Int?

    func link(to traceID: String?, for request: StoreRequest) -> HTML? {
        guard let traceID, let console = console(for: request) else { return nil }
        return StoreParts.button("View the trace", to: "\(console)/traces/\(traceID)")
    }

    /// Makes a call in a sampled trace if the order's page will link to it, whatever the sampling rate is.
    func recording<Value>(_ request: StoreRequest, _ call: () async throws -> Value) async throws -> Value {
        let trace: TraceContext = request.context.trace
        guard !trace.isSampled, console(for: request) != nil else { return try await call() }
        let sampled: TraceContext? = TraceContext(traceparent: "00-\(trace.traceID)-\(trace.spanID)-01")
        return try await TraceContext.$current.withValue(sampled) { try await call() }
    }

    /// Returns nil for a visitor from another machine, because the console listens on the loopback.
    private func console(for request: StoreRequest) -> String? {
        let isLocal: Bool = [request.publicURL, "http://\(request.http.head.authority ?? "")"].allSatisfy {
            ["127.0.0.1", "localhost", "::1"].contains(URL(string: $0)?.host())
        }
        return isLocal ? consolePort.map { "http://127.0.0.1:\($0)" } : nil
    }
}
