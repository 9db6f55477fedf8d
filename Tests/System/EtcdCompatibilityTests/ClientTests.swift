import Foundation
import TestSupport
import TestTiers
import Testing

/// Exercises all features of unmodified clients in other languages.
@Suite(.tags(.system), .serialized) struct ClientTests {
    /// The test program. It uses Debian's clientv3 3.4, so no module is downloaded.
    private static let goProgram = Result {
        try ForeignProgram.go(
            "System/EtcdCompatibilityTests/Clients/go",
            environment: ["GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS="])
    }

    @Test(.timeLimit(.minutes(8)), arguments: Contender.nodes)
    func `all features of the official Go client work`(count: Int) async throws {
        let program = try Self.goProgram.get()
        let server = try await Contender.server(count: count)
        let words = ["timeout", "180", program, server.endpointList] + Contender.goCases
        print(try await ForeignProgram(words).run())
    }

    @Test(.tags(.prove), .timeLimit(.minutes(3)), arguments: ["grpc_client.py", "gateway_client.py"])
    func `all features of two Python clients work`(script: String) async throws {
        let server = try await Contender.server()
        let path = ForeignProgram.tests.appending(path: "System/EtcdCompatibilityTests/Clients/python/\(script)").path
        let words = ["timeout", "120", "python3", path, "\(server.members[0].clientPort)"] + Contender.pythonCases
        print(try await ForeignProgram(words).run())
    }
}
