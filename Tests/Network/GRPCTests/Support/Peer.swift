import Foundation
import TestSupport

/// A program of Tests/Network/Peers/GRPC: the same service and cases on grpc-go and on grpcio.
enum Peer {
    enum Kind: String, CaseIterable, Sendable { case go, python }

    /// The transport security that both sides of a test use.
    enum Security: String, CaseIterable, Sendable { case plain, tls, mutual }

    private static let goProgram = Result {
        try ForeignProgram.go(
            "Network/Peers/GRPC/go", environment: ["GO111MODULE=off", "GOPATH=/usr/share/gocode", "GOFLAGS="])
    }

    /// The certificates as files, for other programs.
    private static let certificates: Result<TemporaryDirectory, any Error> = Result {
        let directory = try TemporaryDirectory()
        for (name, text) in [
            ("ca.pem", TestCertificates.authority), ("server.pem", TestCertificates.server),
            ("server.key", TestCertificates.serverKey), ("client.pem", TestCertificates.client),
            ("client.key", TestCertificates.clientKey),
        ] {
            try text.write(toFile: directory.file(name), atomically: true, encoding: .utf8)
        }
        return directory
    }

    private static func program(
        _ kind: Kind, _ security: Security, _ arguments: [String]
    ) throws -> ForeignProgram {
        let words =
            switch kind {
            case .go: [try goProgram.get()]
            case .python: ["python3", ForeignProgram.tests.appending(path: "Network/Peers/GRPC/python/peer.py").path]
            }
        let others = security == .plain ? [] : [security.rawValue, try certificates.get().path]
        return ForeignProgram(words + arguments + others)
    }

    /// Runs a program to its end, and returns what it printed.
    static func run(_ program: String, _ arguments: [String]) async throws -> String {
        try await ForeignProgram([program] + arguments).outcome().output
    }

    /// Runs cases of the peer's client against our server.
    static func runClient(_ kind: Kind, _ security: Security = .plain, port: Int, names: [String]) async throws {
        let text = try await program(kind, security, ["client", "\(port)", names.joined(separator: ",")]).run()
        guard text.contains("passed") else {
            throw ForeignProgram.Failed(description: "\(kind), \(security): \(text)")
        }
    }

    /// Runs `body` beside the peer's server.
    static func withServer(
        _ kind: Kind, _ security: Security = .plain, _ body: (_ port: Int) async throws -> Void
    ) async throws {
        try await program(kind, security, ["server"]).serving { try await body($0[0]) }
    }
}
