import ApusHosting
import ApusJSON
import ApusPrimitives
import ApusTelemetryStore
import HTTPTypes
import Hummingbird
import NIOCore

/// Receives Prometheus's remote write 1.0. A sender retries after a 5xx status, and drops the request after a 4xx.
struct RemoteWriteReceiver: Sendable {
    /// The size of a request after decompression; before it, the host's limit on bodies applies.
    static let maxBytes: Int = 32 << 20
    static let unsupported: Problem = Problem(
        status: 415,
        detail: "The console accepts remote write 1.0: a prometheus.WriteRequest as application/x-protobuf, "
            + "with the Content-Encoding snappy.")

    private let store: TelemetryStore
    private let access: ProgramAccess
    private let decoding = SerialWork("apus.console.write", maximumWaiting: 64)
    private let decoder: Locked<RemoteWriteDecoder>

    init(store: TelemetryStore, access: ProgramAccess) {
        self.store = store
        self.access = access
        decoder = Locked(RemoteWriteDecoder(maxCachedSeries: 2 * store.maxSeries))
    }

    func addRoutes(to router: Router<ServiceContext>) {
        router.post("/api/v1/write") { request, context -> Response in
            try access.check(request, context, toSend: true)
            guard Self.isSupported(request.headers) else {
                store.countRejectedRequest(isTooLarge: false)
                throw Self.unsupported
            }
            let report: IngestReport = try await write(request.body.collect(upTo: context.maxUploadSize))
            guard report.rejected == 0 else {
                throw Problem.badRequest("Dropped \(report.message). The rest was stored.")
            }
            return Response(status: .noContent)
        }
    }

    private func write(_ body: ByteBuffer) async throws -> IngestReport {
        do {
            let batch: SampleBatch = try await decoding.perform {
                let bytes: [UInt8] = try body.withUnsafeReadableBytes {
                    try Snappy.decompress($0, limit: Self.maxBytes)
                }
                return try decoder.withLock { try $0.batch(bytes) }
            }
            return try await store.accept(batch, canRetry: true)
        } catch let error where error is TelemetryStoreError || (error as? Problem)?.status == 429 {
            // By default, Prometheus does not retry after a 429.
            throw Problem.unavailable("The console is behind with writing, or stopping.", retryAfter: .seconds(1))
        } catch let problem as Problem {
            store.countRejectedRequest(isTooLarge: problem.status == 413)
            throw problem
        }
    }

    /// As in Prometheus, a missing header means version 1.0.
    private static func isSupported(_ headers: HTTPFields) -> Bool {
        let type: String = headers[.contentType] ?? "application/x-protobuf"
        let parts: [Substring] = type.lowercased().filter { $0 != " " && $0 != "\"" }.split(separator: ";")
        return parts.first == "application/x-protobuf"
            && headers[.contentEncoding]?.lowercased() ?? "snappy" == "snappy"
            && parts.allSatisfy { !$0.hasPrefix("proto=") || $0 == "proto=prometheus.writerequest" }
    }
}
