import ApusCoordination
import ApusGRPC
import ApusHosting
import ApusObservability
import ApusRPC
import Foundation
import Logging
import NIOCore
import NIOPosix
import SwiftProtobuf

/// The Swift side of `make bench NAME=rpc`.
///
///     rpc-benchmark server PORT net-rpc|json-rpc|grpc|generated|frames|bare|host [loop]
///     rpc-benchmark call PORT frames|bare|local Echo|Record CALLERS SECONDS
@main
struct RPCBenchmark {
    static let echo = RPCMethod<Data, Data>("Bench.Echo", .safe)
    static let record = RPCMethod<Record, Record>("Bench.Record", .safe)
    static let service = RPCService("Bench") { service in
        service.on(echo) { $0 }
        service.on(record) { $0 }
    }

    static let rawEcho = RPCMethod<ByteBuffer, ByteBuffer>("Bench.Echo", .safe)

    @concurrent static func run(_ words: [String]) async throws {
        let (port, wire) = (Int(words[2]) ?? 0, words[3])
        guard words[1] == "call" else { return try await serve(wire, port: port, onLoop: words.last == "loop") }
        let (isEcho, callers, seconds) = (words[4] == "Echo", Int(words[5]) ?? 1, Int(words[6]) ?? 1)
        let (bytes, data, value) = (ByteBuffer(repeating: 7, count: 100), Data(repeating: 7, count: 100), Record())
        let count: Int
        switch wire {
        case "bare": count = try await BareFrames.call(port: port, callers: callers, for: .seconds(seconds))
        case "frames":
            let client = FrameClient(host: "127.0.0.1", port: port)
            count = try await repeating(callers, seconds, on: client.taskExecutor) {
                if isEcho {
                    _ = try await client.call(rawEcho, bytes)
                } else {
                    _ = try await client.call(record, value)
                }
            }
        default:
            let client = try await clientBesideHost()
            count = try await repeating(callers, seconds, on: nil) {
                if isEcho {
                    _ = try await client.call(echo, data, of: "bench", by: .frames)
                } else {
                    _ = try await client.call(record, value, of: "bench", by: .frames)
                }
            }
        }
        print("rate=\(count / seconds) count=\(count)")
    }

    static func main() async throws {
        ApusObservability.bootstrap(service: "bench", logLevel: .warning)
        try await run(CommandLine.arguments)
    }

    private static func serve(_ wire: String, port: Int, onLoop: Bool) async throws {
        var host = HostSettings()
        switch wire {
        case "net-rpc":
            var settings = NetRPCSettings()
            settings.handlersOnEventLoop = onLoop
            try await NetRPCServer([service], settings: settings).run(port: port)
        case "frames":
            var settings = FrameSettings()
            settings.handlersOnEventLoop = onLoop
            try await FrameServer([RPCService("Bench") { $0.on(rawEcho) { $0 } }, service], settings: settings).run(
                port: port)
        case "json-rpc":
            (host.port, host.callsOnEventLoop) = (port, onLoop)
            try await JSONRPCServer([service], settings: host).run()
        case "host":
            // The limit is fixed, because the adaptive one would reject some calls of 64 closed-loop callers.
            (host.rpcPort, host.callsOnEventLoop, host.minConcurrentRequests) = (port, onLoop, 256)
            try await ServiceHost("bench", settings: host, rpc: [service]).run()
        case "bare": try await BareFrames.serve(port: port)
        default:
            let generated = GRPCService("Bench") { service in
                service.unary("Echo") { (request: Google_Protobuf_BytesValue, _) in request }
                service.unary("Record") { (request: Google_Protobuf_FileOptions, _) in request }
            }
            let chosen = wire == "generated" ? generated : try GRPCService(service)
            try await GRPCServer(services: [chosen], settings: GRPCServerSettings(port: port)).run()
        }
    }

    /// Returns a client of a host in this process. Both have their default policies and metrics.
    private static func clientBesideHost() async throws -> ServiceClient {
        let store = EmbeddedStore()
        let directory = ServiceDirectory(store: store, logger: Logger(label: "bench"))
        var settings = HostSettings()
        settings.rpcPort = 0
        let host = ServiceHost("bench", store: store, settings: settings, services: [store, directory], rpc: [service])
        Task { try await host.run() }
        for await _ in directory.changes() where !directory.instances(of: "bench").isEmpty { break }
        return ServiceClient(directory: directory)
    }

    /// - Returns: how many calls were made.
    private static func repeating(
        _ callers: Int, _ seconds: Int, on executor: (any TaskExecutor)?,
        _ call: @escaping @Sendable () async throws -> Void
    ) async throws -> Int {
        let end = NIODeadline.now() + .seconds(Int64(seconds))
        return try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<callers {
                group.addTask(executorPreference: executor) {
                    var count = 0
                    while NIODeadline.now() < end {
                        try await call()
                        count += 1
                    }
                    return count
                }
            }
            return try await group.reduce(0, +)
        }
    }
}
