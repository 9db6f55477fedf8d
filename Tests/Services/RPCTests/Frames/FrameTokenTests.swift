import Testing

@testable import ApusRPC

@Suite(.timeLimit(.minutes(1))) struct FrameTokenTests {
    @Test func `each call of an envelope has its own token`() async throws {
        let who = RPCMethod<Int, String>("Test.Who", .safe)
        try await FrameBench.run(adding: { service in
            service.on(batch: who) { calls in calls.map { .success("\($0.principal)/\(Caller.current)") } }
            service = service.authenticating { Caller(user: $0) }
        }) { bench, _ in
            let tap = FrameTap(port: bench.port)
            var calls = [try await Caller.withToken("ada") { tap.begin(who, 1) }]
            calls.append(tap.begin(who, 2))
            calls.append(try await Caller.withToken("bob") { tap.begin(who, 3) })
            try await tap.greet()
            for (call, user) in zip(calls, ["ada", "anonymous", "bob"]) {
                #expect(try await call.value == "\(user)/anonymous")
            }
            #expect(tap.writes == [[.envelope]])
            await tap.client.close()
        }
    }

    @Test func `a token has at most 16,384 visible characters`() async throws {
        try await FrameBench.run { _, client in
            let longest = String(repeating: "x", count: 16_384)
            let doubled = try await Caller.withToken(longest) { try await client.call(FrameBench.double, 2) }
            #expect(doubled == 4)
            for token in ["", "a b", "a\r\nb", "é", longest + "x"] {
                let problem = await #expect(throws: Problem.self) { try await Caller.withToken(token) {} }
                #expect(problem?.status == 400)
            }
        }
    }
}
