import Foundation
import TestSupport
import TestTiers
import Testing

/// Examples/Arith, started as a program and called by clients of other languages; and docs/guides/services/rpc.md, whose commands and programs run
/// against it.
@Suite(.timeLimit(.minutes(3))) struct ArithExampleTests {
    private struct Failed: Error, CustomStringConvertible {
        let description: String
    }

    /// - Returns: what it printed.
    @discardableResult
    private static func run(_ arguments: [String]) async throws -> String {
        let folder = try TemporaryDirectory()
        let path = folder.file("out")
        try Data().write(to: URL(filePath: path))
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = ["timeout", "120", "env"] + arguments
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = FileHandle(forWritingAtPath: path)
        process.standardError = process.standardOutput
        try process.start()
        try await eventually(within: .seconds(150)) { !process.isRunning }
        let text = try String(contentsOfFile: path, encoding: .utf8)
        guard process.terminationStatus == 0 else { throw Failed(description: "\(arguments): \(text)") }
        return text
    }

    /// Runs `body` with both ports of the example, and checks that the example stops on request.
    private static func serving(_ body: (_ http: Int, _ rpc: Int) async throws -> Void) async throws {
        let ports = try await freePorts(2)
        let process = Process()
        process.executableURL = try BuiltProgram.url("arith")
        process.environment = ProcessInfo.processInfo.environment.merging([
            "APUS_PORT": "\(ports[0])", "APUS_RPC_PORT": "\(ports[1])",
        ]) { $1 }
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.start()
        defer { if process.isRunning { process.terminate() } }
        for port in ports {
            try await eventually {
                guard let connection = try? await RawConnection.connect(port: port) else { return false }
                await connection.close()
                return true
            }
        }
        try await body(ports[0], ports[1])
        process.terminate()
        try await eventually { !process.isRunning }
        #expect(process.terminationStatus == 0)
    }

    @Test(.tags(.system)) func `every command and program of the page runs`() async throws {
        func blocks(_ language: String) throws -> [String] {
            try PageSamples.blocks(of: "docs/guides/services/rpc.md", from: "```\(language)", to: "```")
        }
        let (shell, python, go) = (try blocks("sh"), try blocks("python"), try blocks("go"))
        #expect((shell.count, python.count, go.count) == (1, 2, 1))
        let folder = try TemporaryDirectory()
        try await Self.serving { http, rpc in
            func here(_ text: String) -> String {
                text.replacing("8080", with: "\(http)").replacing("9090", with: "\(rpc)")
            }
            for line in shell[0].split(separator: "\n") {
                let parts = here(String(line)).split(separator: "  # ").map(String.init)
                try #require(parts.count == 2)
                #expect(try await Self.run(["sh", "-c", parts[0]]) == parts[1])
            }
            for program in python { #expect(try await Self.run(["python3", "-c", here(program)]) == "42\n") }
            let path = folder.file("main.go")
            try here(go[0]).write(toFile: path, atomically: true, encoding: .utf8)
            #expect(try await Self.run(["GOFLAGS=", "GOTOOLCHAIN=local", "go", "run", path]) == "42\n")
        }
    }

    @Test func `the page shows code that is compiled`() throws {
        let code = try PageSamples.blocks(
            of: "Tests/Services/RPCTests/Wires/RPCPage.swift", from: "// Guide", to: "// End")
        #expect(try PageSamples.missing(code, from: "docs/guides/services/rpc.md") == [])
        #expect(code.prefix(2).joined(separator: "\n").split(separator: "\n").count < 20)
    }

    @Test(.tags(.system)) func `Go and Python call the example`() async throws {
        let folder = try TemporaryDirectory()
        try await Self.serving { http, rpc in
            for (codec, transport) in [("gob", "tcp"), ("gob", "http"), ("json", "tcp")] {
                let lines = try await GoProgram.run(["client", "127.0.0.1:\(rpc)", codec, transport])
                #expect(
                    lines == [
                        "multiply 42 <nil>", "divide {3 2} <nil>", "by zero: divide by zero",
                        "no method: rpc: can't find method Arith.Nope",
                        "no service: rpc: can't find service Nope.Nope",
                        "wrong type: \"a\" must be a whole number.",
                        "echo false rpc: can't find method Arith.Echo", "together 1000",
                    ])
            }
            let jsonRPC = ForeignProgram.tests.appending(path: "Services/Peers/RPC/python/jsonrpc_peer.py").path
            #expect(try await Self.run(["python3", jsonRPC, "client", "\(http)", "\(rpc)"]) == "passed\n")
            #expect(try await Self.run(["python3", jsonRPC, "openapi", "\(http)"]) == "passed\n")

            let grpc = ForeignProgram.tests.appending(path: "Network/Peers/GRPC/python/arith_client.py").path
            #expect(try await Self.run(["python3", grpc, "\(rpc)"]) == "passed\n")
            let (proto, set) = (folder.file("services.proto"), folder.file("set"))
            try await Self.run(["curl", "-sf", "-o", proto, "http://127.0.0.1:\(http)/services.proto"])
            try await Self.run(
                ["protoc", "-I", folder.path, "--include_imports", "--descriptor_set_out=\(set)", "services.proto"])
            #expect(try await Self.run(["python3", grpc, "\(rpc)", set]) == "passed\n")
        }
    }
}
