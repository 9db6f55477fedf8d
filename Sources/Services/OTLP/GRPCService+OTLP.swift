public import ApusGRPC
public import ApusObservability
import NIOCore

extension GRPCService {
    /// The three services of a collector.
    ///
    /// - Parameter take: throws a `GRPCError` to refuse a batch: `.unavailable` makes the sender try again.
    public static func otlpCollector(_ take: @escaping @Sendable (TelemetryBatch) async throws -> Void) -> [GRPCService]
    {
        otlpCollector(admit: { _ in }, take)
    }

    /// - Parameter admit: sees a call before its body is decoded, and throws to refuse it.
    public static func otlpCollector(
        admit: @escaping @Sendable (GRPCServerCall) throws -> Void,
        _ take: @escaping @Sendable (TelemetryBatch) async throws -> Void
    ) -> [GRPCService] {
        OTLPSignal.allCases.map { signal in
            GRPCService(signal.grpcService) { service in
                service.unary(raw: "Export") { body, call in
                    try admit(call)
                    let batch: TelemetryBatch
                    do {
                        batch = try TelemetryBatch(otlp: Array(buffer: body), signal: signal)
                    } catch {
                        throw GRPCError(.invalidArgument, "\(error)")
                    }
                    try await take(batch)
                    return ByteBuffer(bytes: batch.otlpResponse(signal))
                }
            }
        }
    }
}

extension TelemetryBatch {
    /// What a collector answers once it has taken the batch: how many records were `unsupported`.
    public func otlpResponse(_ signal: OTLPSignal, encoding: OTLPEncoding = .protobuf) -> [UInt8] {
        let why = "spans need ids, and metrics must be gauges, or cumulative sums or histograms with explicit buckets"
        guard encoding == .protobuf else {
            let name = signal == .metrics ? "rejectedDataPoints" : "rejectedSpans"
            let partial = #""partialSuccess":{"\#(name)":"\#(unsupported)","errorMessage":"\#(why)"}"#
            return Array("{\(unsupported > 0 ? partial : "")}".utf8)
        }
        var out = OTLPWriter()
        guard unsupported > 0 else { return [] }
        out.message(1) { partial in
            partial.varint(1, UInt64(unsupported))
            partial.string(2, why)
        }
        return out.bytes
    }
}
