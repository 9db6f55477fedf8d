import ApusPrimitives
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

/// Both sides of net/rpc, with corrupted streams.
@Suite struct NetRPCDamageTests {
    /// The first bytes that a client sends, or the response to them.
    private static func conversation(
        _ codec: NetRPCClient.Codec, _ path: String?
    ) async throws -> (requests: [UInt8], answers: [UInt8]) {
        var client = NetRPCClientState(codec, path: path, maxBytes: 1 << 20)
        var server = NetRPCServerState(settings: NetRPCSettings())
        for (name, value) in [
            ("Multiply", GoSide.Factors(a: 6, b: 7)), ("Divide", .init(a: 1, b: 0)), ("Nope", .init(a: 1, b: 1)),
        ] {
            let bytes = codec == .gob ? try NetRPCGobPayload.encode(value) : try NetRPCJSONPayload.encode(value)
            _ = client.call("Arith.\(name)", bytes)
        }
        var (requests, answers) = ([UInt8](), [UInt8]())
        while let output = client.takeOutput() {
            requests += output.readableBytesView
            server.receive(output)
            await server.serve()
            guard let answer = server.takeOutput() else { continue }
            answers += answer.readableBytesView
            try client.receive(answer)
        }
        return (requests, answers)
    }

    /// Any result is acceptable except a trap, or a call that never gets a response.
    @Test(arguments: Search.seeds(4, of: 0...1000))
    func `a damaged stream ends the connection, or a call with an error`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        for (codec, path) in [(NetRPCClient.Codec.gob, nil), (.json, nil), (.gob, NetRPCConnect.path)] {
            let (requests, answers) = try await Self.conversation(codec, path)
            for _ in 0..<300 {
                var server = NetRPCServerState(settings: NetRPCSettings())
                for part in Self.damaged(requests, &random) {
                    server.receive(part)
                    await server.serve()
                }
                #expect(server.callsInFlight == 0)
                var client = NetRPCClientState(codec, path: path, maxBytes: 1 << 20)
                do {
                    for part in Self.damaged(answers, &random) {
                        try client.receive(part)
                        while let (_, result) = try client.next() { _ = try? result.get().decode(Int.self) }
                    }
                } catch {}
            }
        }
    }

    /// In two parts, as a network may bring them.
    private static func damaged(_ bytes: [UInt8], _ random: inout SeededRandom) -> [ByteBuffer] {
        var bytes = bytes
        for _ in 0..<Int.random(in: 1...3, using: &random) {
            let place = Int.random(in: 0..<bytes.count, using: &random)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: bytes[place] = UInt8.random(in: 0...255, using: &random)
            case 1: bytes[place] ^= 1 << UInt8.random(in: 0..<8, using: &random)
            case 2 where bytes.count > 10: bytes.remove(at: place)
            default: bytes.insert(bytes.randomElement(using: &random)!, at: place)
            }
        }
        let middle = Int.random(in: 0...bytes.count, using: &random)
        return [ByteBuffer(bytes: bytes[..<middle]), ByteBuffer(bytes: bytes[middle...])]
    }
}
