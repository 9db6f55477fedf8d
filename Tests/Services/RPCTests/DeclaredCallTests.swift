import ApusPrimitives
import ApusRPC
import Testing

/// Declared methods through a `ServiceClient`.
@Suite struct DeclaredCallTests {
    private static func method(_ effect: RPCSignature.Effect) -> RPCMethod<[Int], Int> {
        RPCMethod("Sums.Sum", effect, rest: "POST /sum")
    }

    @Test(arguments: [RPCWire.rest, .jsonRPC], [RPCSignature.Effect.safe, .idempotent, .other])
    func `a call whose connection is lost is repeated as its effect allows`(
        wire: RPCWire, effect: RPCSignature.Effect
    ) async throws {
        let count = Locked(0)
        @Sendable func respond(_ call: SeenCall) -> StubReply {
            let isFirst = count.withLock { count in
                count += 1
                return count == 1
            }
            return isFirst ? .hangUp : .json(wire == .rest ? "6" : #"{"jsonrpc":"2.0","result":6,"id":1}"#)
        }
        let servers = [try await StubServer.start("one", respond), try await StubServer.start("two", respond)]
        try await ClientBench.run(servers) { bench in
            do {
                let sum = try await bench.client.call(Self.method(effect), [1, 2, 3], of: "api", by: wire)
                #expect(sum == 6 && effect != .other)
            } catch let problem as Problem {
                #expect(problem.status == 502 && effect == .other)
            }
            #expect(count.withLock { $0 } == (effect == .other ? 1 : 2))
            let call = try #require(servers.flatMap(\.calls).first)
            #expect(call.path == (wire == .rest ? "/sum" : "/rpc"))
            #expect(call.header("content-type") == "application/json")
        }
    }
}
