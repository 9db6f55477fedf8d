import TestSupport

/// Tests/Services/Peers/RPC/go: Go's own net/rpc, as a client, as a server, and as a reader of gob.
enum GoProgram {
    private static let path = Result {
        try ForeignProgram.go("Services/Peers/RPC/go", environment: ["GOFLAGS=", "GOTOOLCHAIN=local"])
    }

    /// Runs it to its end, and returns the lines that it printed.
    static func run(_ arguments: [String], input: String = "") async throws -> [Substring] {
        try await ForeignProgram([try path.get()] + arguments).run(input: input).split(separator: "\n")
    }

    /// Runs `body` with the ports of a server: for gob, for JSON, for HTTP.
    static func withServer(_ body: (_ ports: [Int]) async throws -> Void) async throws {
        try await ForeignProgram([try path.get(), "server"]).serving(ports: 3, body)
    }
}
