import ApusObservability
import ApusPrimitives
import ApusResilience
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

@Suite(.timeLimit(.minutes(2))) struct FrameEnvelopeTests {
    private static let echo = RPCMethod<Int, Int>("Test.Echo", .safe)
    private static let size = RPCMethod<[UInt8], Int>("Test.Size", .idempotent)

    private func run(
        changing: (inout FrameSettings) -> Void = { _ in },
        adding: (inout RPCService) -> Void = { $0.on(echo) { $0 } }, _ body: (FrameTap) async throws -> Void
    ) async throws {
        try await FrameBench.run(changing: changing) { service in
            service.on(Self.size) { $0.count }
            adding(&service)
        } _: { bench, _ in
            let tap = FrameTap(port: bench.port)
            try await body(tap)
            await tap.client.close()
        }
    }

    @Test func `calls of one repeatable method share a frame, and all share a write`() async throws {
        try await run { tap in
            let calls = (0..<10).map {
                (tap.begin(Self.echo, $0), tap.begin(Self.size, Array(0..<UInt8($0))), tap.begin(FrameBench.double, $0))
            }
            try await tap.greet()
            for (number, call) in calls.enumerated() {
                #expect(try await [call.0.value, call.1.value, call.2.value] == [number, number, 2 * number])
            }
            #expect(tap.writes == [[.envelope, .envelope] + Array(repeating: .call, count: 10)])
            #expect(try await tap.client.call(Self.echo, 1) == 1)
            #expect(tap.writes.last == [.call])
        }
    }

    @Test func `envelopes keep to the server's credit and frame size`() async throws {
        try await run(changing: { ($0.maxCalls, $0.maxMessageBytes) = (4, 1_000) }) { tap in
            let sizes = [400, 400, 400, 2_000] + Array(repeating: 1, count: 20)
            let calls = sizes.map { tap.begin(Self.size, Array(repeating: 0, count: $0)) }
            try await tap.greet()
            for (size, call) in zip(sizes, calls) {
                if size > 1_000 {
                    #expect(await #expect(throws: Problem.self) { try await call.value }?.status == 413)
                } else {
                    #expect(try await call.value == size)
                }
            }
            #expect(tap.writes.first == [.envelope, .call, .call])
        }
    }

    @Test func `a slow, a cancelled and a failed call do not affect the others of their envelope`() async throws {
        let gate = Signal<Void>()
        let waiting = Locked(0)
        try await run(adding: { service in
            service.on(Self.echo) { number in
                if number == 2 { throw Problem.conflict("no") }
                guard number < 2 else { return number }
                waiting.withLock { $0 += 1 }
                defer { waiting.withLock { $0 -= 1 } }
                try await gate.value
                return number
            }
        }) { tap in
            let calls = (0..<4).map { tap.begin(Self.echo, $0) }
            try await tap.greet()
            #expect(try await calls[3].value == 3)
            #expect(await #expect(throws: Problem.self) { try await calls[2].value }?.status == 409)
            try await eventually { waiting.withLock { $0 } == 2 }
            calls[1].cancel()
            try await eventually { waiting.withLock { $0 } == 1 }
            gate.send()
            #expect(try await calls[0].value == 0)
            #expect(tap.writes == [[.envelope], [.cancel]])
        }
    }

    @Test func `a deadline ends only its own call in an envelope`() async throws {
        let gate = Signal<Void>()
        try await run(adding: { service in
            service.on(Self.echo) { number in
                try await gate.value
                return number
            }
        }) { tap in
            try await tap.waitForServer()
            let calls = [Duration.milliseconds(500), .seconds(3_600)].map { timeout in
                Deadline.$current.withValue(Deadline(after: timeout, from: TimeSource.continuous.now())) {
                    tap.begin(Self.echo, 1)
                }
            }
            try await tap.greet()
            #expect(await #expect(throws: Problem.self) { try await calls[0].value }?.status == 504)
            gate.send()
            #expect(try await calls[1].value == 1)
            #expect(tap.writes.first == [.envelope])
        }
    }

    @Test func `a batch handler gets an envelope in one run, with the context of each call`() async throws {
        let batches = Locked<[[RPCCall<Int>]]>([])
        try await run(adding: { service in
            service.on(batch: Self.echo) { calls in
                batches.withLock { $0.append(calls) }
                return calls.map { .success($0.input) }
            }
        }) { tap in
            let trace = try #require(
                TraceContext(
                    traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", tracestate: ["a=b"]))
            let first = TraceContext.$current.withValue(trace) {
                RequestPriority.$current.withValue(.critical) { tap.begin(Self.echo, 0) }
            }
            let second = Deadline.$current.withValue(
                Deadline(after: .seconds(3_600), from: TimeSource.continuous.now())
            ) {
                tap.begin(Self.echo, 1)
            }
            let calls = [first, second] + (2..<100).map { tap.begin(Self.echo, $0) }
            try await tap.greet()
            for (number, call) in calls.enumerated() { #expect(try await call.value == number) }
            #expect(batches.withLock { $0.map { $0.map(\.input) } } == [Array(0..<100)])
            let batch = batches.withLock { $0[0] }
            #expect(batch[0].trace?.traceID == trace.traceID && batch[0].trace?.isSampled == true)
            #expect(batch[0].trace?.traceState == trace.traceState)
            #expect(batch[0].priority == .critical && batch[0].deadline == nil)
            #expect(batch[1].trace == nil && batch[1].priority == .normal && batch[1].deadline != nil)
        }
    }

    @Test func `each call in an envelope of an unknown method gets 501`() async throws {
        try await run(adding: { _ in }) { tap in
            let calls = (0..<3).map { tap.begin(Self.echo, $0) }
            try await tap.greet()
            for call in calls { #expect(await #expect(throws: Problem.self) { try await call.value }?.status == 501) }
            #expect(try await tap.client.call(FrameBench.double, 2) == 4)
        }
    }

    @Test func `a truncated envelope is rejected, or has fewer calls`() throws {
        var envelope = FrameEnvelope(of: "Test.Echo", limit: FrameEnvelope.maxBytes)
        let head = FrameCallHead(withoutContext: "Test.Echo")
        let added = (0...FrameEnvelope.maxCalls).count { _ in envelope.add(head, ByteBuffer(bytes: [0, 7])) }
        #expect(try added == FrameEnvelope.maxCalls && FrameEnvelope.calls(in: envelope.payload).count == added)
        let counts = (0..<100).compactMap { length in
            try? FrameEnvelope.calls(in: envelope.payload.getSlice(at: 0, length: length)!).count
        }
        #expect(counts == [1, 2])
    }

    @Test(arguments: [(UInt64(1), 0, "ends within"), (.max, 2, "follows")])
    func `a malformed envelope ends the connection`(first: UInt64, calls: Int, reason: String) async throws {
        var envelope = FrameEnvelope(of: "Test.Wait", limit: FrameEnvelope.maxBytes)
        for _ in 0..<calls { _ = envelope.add(FrameCallHead(withoutContext: "Test.Wait"), try FrameValue.encode(1)) }
        try await FrameBench.run { bench, _ in
            let connection = try await RawConnection.connect(port: bench.port)
            try await connection.send(FrameBench.bytes([Frame(.envelope, first, envelope.payload)]))
            #expect(try await connection.end(of: 0).problem.detail?.contains(reason) == true)
            try await connection.waitUntilClosed()
        }
    }
}
