package import ApusGRPC
package import ApusObservability
import ApusPrimitives
package import NIOCore

extension GRPCService {
    /// The three services of a collector.
    ///
    /// - Parameter take: throws a `GRPCError` to reject a batch: `.unavailable` makes the sender try again.
    package static func otlpCollector(_ take: @escaping @Sendable (TelemetryBatch) async throws -> Void)
        -> [GRPCService]
    {
        otlpCollector(admit: { _ in }, take)
    }

    /// - Parameter admit: sees a call before its body is decoded, and throws to reject it.
    package static func otlpCollector(
        admit: @escaping @Sendable (GRPCServerCall) throws -> Void,
        _ take: @escaping @Sendable (TelemetryBatch) async throws -> Void
    ) -> [GRPCService] {
        otlpCollector(export: { signal, body, call in
            try admit(call)
            let batch: TelemetryBatch
            do {
                batch = try TelemetryBatch(otlp: Array(buffer: body), signal: signal)
            } catch {
                throw GRPCError(.invalidArgument, "\(error)")
            }
            try await take(batch)
            return batch.otlpResponse(signal)
        })
    }

    /// - Parameter export: decodes a request itself, and returns the body of the response.
    package static func otlpCollector(
        export: @escaping @Sendable (OTLPSignal, ByteBuffer, GRPCServerCall) async throws -> [UInt8]
    ) -> [GRPCService] {
        OTLPSignal.allCases.map { signal in
            GRPCService(signal.grpcService) { service in
                service.unary(raw: "Export") { body, call in ByteBuffer(bytes: try await export(signal, body, call)) }
            }
        }
    }
}

extension TelemetryBatch {
    /// Returns the body of a collector's response, which is a partial success if records were `unsupported`.
    package func otlpResponse(_ signal: OTLPSignal, encoding: OTLPEncoding = .protobuf) -> [UInt8] {
        let message = "spans need IDs, and data points need a name, a temporality and a valid value"
        return signal.response(rejected: unsupported, message: unsupported > 0 ? message : "", encoding: encoding)
    }
}

extension OTLPSignal {
    /// Returns the body of a response. With a message it is a partial success, or a warning if nothing was rejected.
    package func response(rejected: Int, message: String, encoding: OTLPEncoding) -> [UInt8] {
        guard !message.isEmpty else { return encoding == .json ? Array("{}".utf8) : [] }
        guard encoding == .protobuf else {
            let name: String =
                switch self {
                case .traces: "rejectedSpans"
                case .metrics: "rejectedDataPoints"
                case .logs: "rejectedLogRecords"
                }
            return Array(
                #"{"partialSuccess":{"\#(name)":"\#(rejected)","errorMessage":\#(JSONText.quoted(message))}}"#.utf8)
        }
        return ProtobufBuilder.bytes { out in
            out.message(1) { partial in
                partial.varint(1, UInt64(rejected))
                partial.string(2, message)
            }
        }
    }
}
