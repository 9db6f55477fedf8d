import ApusCoordination
import ApusRPC
import ApusResilience
import Logging
import TestSupport
import Testing

/// Calls that are made before the directory has read the registry.
@Suite(.timeLimit(.minutes(1))) struct DirectoryWaitTests {
    enum Kind: CaseIterable { case http, frames, grpc, stream }

    private let store: EmbeddedStore = EmbeddedStore()
    private let time: ManualTime = ManualTime()
    private let logger: Logger = Logger(label: "silent") { _ in SwiftLogNoOpLogHandler() }
    private let directory: ServiceDirectory
    private let client: ServiceClient

    init() {
        directory = ServiceDirectory(store: store, logger: logger)
        client = ServiceClient(directory: directory, time: time.source, logger: logger)
    }

    /// Starts a call whose result is 6, and returns once it waits.
    private func begin(_ kind: Kind) async throws -> Task<Int, any Error> {
        let call = Task<Int, any Error> {
            switch kind {
            case .http: try await client.get("api", "/")
            case .frames: try await client.call(FrameBench.double, 3, of: "api", by: .frames)
            case .grpc: try await client.call(FrameBench.double, 3, of: "api", by: .grpc)
            case .stream:
                try await client.call(
                    FrameBench.sum, of: "api", sending: { try await $0.send(6) },
                    receiving: { try await $0.reduce(0, +) })
            }
        }
        try await time.waitForSleepers()
        return call
    }

    @Test(arguments: [Kind.frames, .stream]) func `a call waits for the first read`(kind: Kind) async throws {
        try await FrameBench.run { bench, _ in
            bench.gate.send()
            try await ServiceRegistry(store: store, logger: logger).register(
                ServiceInstance(service: "api", id: "api-1", host: "127.0.0.1", port: bench.port))
            let call = try await begin(kind)
            async let _: Void = directory.run()
            #expect(try await call.value == 6)
        }
    }

    @Test(arguments: Kind.allCases) func `a call that waits until its deadline is not sent`(kind: Kind) async throws {
        let call = try await begin(kind)
        time.advance(by: .seconds(10))
        let problem = try await #require(throws: Problem.self) { try await call.value }
        #expect(problem.status == 503 && problem.extensions["policy"] == "discovery" && problem.isBeforeWork)
        #expect(problem.detail?.contains("has not been read") == true)
    }

    @Test func `the wait ends when the registry turns out to have no instance`() async throws {
        let call = try await begin(.http)
        async let _: Void = directory.run()
        let problem = try await #require(throws: Problem.self) { try await call.value }
        #expect(problem.detail?.contains("none is registered") == true)
    }

    @Test func `a waiting call can be cancelled`() async throws {
        let call = try await begin(.http)
        call.cancel()
        await #expect(throws: CancellationError.self) { try await call.value }
    }
}
