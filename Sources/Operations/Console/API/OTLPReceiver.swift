import ApusGRPC
import ApusHTTP
import ApusHosting
import ApusJSON
import ApusOTLP
import ApusObservability
import ApusTelemetryStore
import HTTPTypes
import Hummingbird
import Logging
import NIOCore

/// Receives spans, log lines and metrics by OTLP, over HTTP and gRPC.
struct OTLPReceiver: Sendable {
    /// The limit for a decompressed request. The host's body limit applies to the compressed one.
    static let maximumBytes = 8 << 20
    private static let encodings: [(type: String, encoding: OTLPEncoding)] = [
        ("application/x-protobuf", .protobuf), ("application/json", .json),
    ]

    let store: TelemetryStore
    let access: ProgramAccess
    private let decoding = SerialWork("apus.console.otlp", maximumWaiting: 32)

    func addRoutes(to router: Router<ServiceContext>) {
        for signal in OTLPSignal.allCases {
            router.post(RouterPath(signal.path)) { request, context in
                try access.check(request, context, toSend: true)
                return try await receive(signal, request, context)
            }
        }
    }

    func grpcServer(host: String, port: Int, logger: Logger) -> GRPCServer {
        var settings = GRPCServerSettings(host: host, port: port)
        settings.maxReceiveBytes = Self.maximumBytes
        let services = GRPCService.otlpCollector(export: { signal, body, call in
            let authorization = call.head.metadata["authorization"]
            guard (try? access.admits(authorization: authorization, from: call.head.peer.address, toSend: true)) == true
            else { throw GRPCError(.unauthenticated, "the console needs its token as `authorization: Bearer …`") }
            do {
                return try await export(signal, body, .protobuf, compression: "identity")
            } catch let problem as Problem {
                throw GRPCError(problem.status == 400 ? .invalidArgument : .unavailable, problem.detail ?? "")
            }
        })
        return GRPCServer(services: services, settings: settings, logger: logger)
    }

    private func receive(_ signal: OTLPSignal, _ request: Request, _ context: ServiceContext) async throws -> Response {
        let given = request.headers[.contentType]
        let plain = given?.prefix { $0 != ";" && $0 != " " }.lowercased()
        guard let (type, encoding) = Self.encodings.first(where: { $0.type == plain }) else {
            throw counted(Problem.unsupportedMediaType(given, accepted: Self.encodings.map(\.type)))
        }
        let compression = request.headers[.contentEncoding]?.lowercased() ?? "identity"
        guard ["gzip", "deflate", "identity"].contains(compression) else {
            throw counted(Problem(status: 415, detail: "The Content-Encoding must be gzip, deflate or none."))
        }
        let body = try await request.body.collect(upTo: context.maxUploadSize)
        let response = ByteBuffer(bytes: try await export(signal, body, encoding, compression: compression))
        return Response(status: .ok, headers: [.contentType: type], body: ResponseBody(byteBuffer: response))
    }

    /// Returns the body of the response, which is a partial success if anything was not kept.
    ///
    /// - Throws: `Problem`.
    private func export(_ signal: OTLPSignal, _ body: ByteBuffer, _ encoding: OTLPEncoding, compression: String)
        async throws -> [UInt8]
    {
        let batch: TelemetryBatch = try await decoding.perform {
            do {
                let bytes: ByteBuffer =
                    switch compression {
                    case "gzip": try Gzip.decompress(body, limit: Self.maximumBytes)
                    case "deflate": try Gzip.decompress(deflated: body, limit: Self.maximumBytes)
                    default: body
                    }
                return try TelemetryBatch(otlp: Array(buffer: bytes), signal: signal, encoding: encoding)
            } catch let error as GzipError {
                throw counted(
                    error == .tooLarge(limit: Self.maximumBytes)
                        ? Problem.payloadTooLarge(limit: Self.maximumBytes)
                        : Problem.badRequest("The body is not \(compression)."))
            } catch {
                throw counted(Problem.badRequest("The body is not OTLP: \(error)."))
            }
        }
        do {
            let records: String = signal == .traces ? "spans" : signal == .logs ? "logs" : "samples"
            let report: IngestReport = try await store.accept(batch.withoutConsole, of: records)
            return signal.response(rejected: report.rejected, message: report.message, encoding: encoding)
        } catch {
            throw error.code == .behind
                ? Problem.tooManyRequests("The console is behind with writing.", retryAfter: .seconds(1))
                : Problem.unavailable("The console is stopping.", retryAfter: .seconds(1))
        }
    }

    /// Counts a rejection after which the sender drops the request.
    private func counted(_ problem: Problem) -> Problem {
        store.countRejectedRequest(isTooLarge: problem.status == 413)
        return problem
    }
}

extension TelemetryBatch {
    /// In a process that exports to its own console, the console's own spans would crowd out the others.
    var withoutConsole: TelemetryBatch {
        var batch = self
        batch.spans.removeAll { $0.origin.service == ConsoleServer.name }
        return batch
    }
}
