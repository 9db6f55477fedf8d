import ApusGRPC
import ApusRPC
import NIOCore
import TestSupport
import Testing

/// The samples of docs/guides/network/grpc.md for services of plain types.
@Suite(.timeLimit(.minutes(1))) struct PlainTypesTests {
    // Guide
    struct Factors: Codable { var a: Int, b: Int }

    enum Arith {
        static let multiply = RPCMethod<Factors, Int>("Arith.Multiply", .safe)
        static let service = RPCService("Arith") { $0.on(multiply) { $0.a * $0.b } }
    }
    // End

    private func server() throws -> GRPCServer {
        // Guide
        let services = [try GRPCService(Arith.service)]
        let files = try ProtoFiles([Arith.service])
        let reflection = try GRPCReflection(services: services, descriptors: [files.descriptors])
        let server = GRPCServer(services: services + reflection.services)
        // End
        return server
    }

    private func call(_ client: GRPCClient) async throws -> Int {
        // Guide
        let product = try await client.call(Arith.multiply, Factors(a: 6, b: 7))
        // End
        return product
    }

    @Test func `the page shows code that runs`() async throws {
        let path = "Tests/Services/RPCTests/GRPCWire/PlainTypesTests.swift"
        let code = try PageSamples.blocks(of: path, from: "// Guide", to: "// End")
        #expect(code.count == 3)
        #expect(try PageSamples.missing(code, from: "docs/guides/network/grpc.md") == [])
        let server = try server()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await server.run() }
            let port = try await server.boundAddress.port!
            let product = try await GRPCClient.with("127.0.0.1:\(port)") { try await call($0) }
            #expect(product == 42)
            group.cancelAll()
        }
    }
}
