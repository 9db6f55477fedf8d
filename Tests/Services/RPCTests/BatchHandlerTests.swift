import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

@testable import ApusRPC

@Suite(.timeLimit(.minutes(2))) struct BatchHandlerTests {
    private static let echo = RPCMethod<Int, Int>("Test.Echo", .safe)

    /// Makes one call for each input, all before the handler runs.
    private func callTogether(_ inputs: [Int], _ build: (inout RPCService) -> Void) throws -> [Task<Int, any Error>] {
        let handler = RPCService("Test", build).handlers[0]
        guard case .unary(let body) = handler.body else { throw CancellationError() }
        handler.batchQueue?.hold()
        defer { handler.batchQueue?.release() }
        return inputs.map { input in
            Task.immediate {
                try await FrameValue(bytes: body(FrameValue(bytes: FrameValue.encode(input)))).decode(Int.self)
            }
        }
    }

    @Test func `each call gets its own result, and a batch has at most 256`() async throws {
        let sizes = Locked<[Int]>([])
        let calls = try callTogether(Array(0..<300)) { service in
            service.on(batch: Self.echo) { calls in
                sizes.withLock { $0.append(calls.count) }
                return calls.map { $0.input == 0 ? .failure(Problem.conflict("no")) : .success($0.input) }
            }
        }
        #expect(await #expect(throws: Problem.self) { try await calls[0].value }?.status == 409)
        for number in 1..<300 { #expect(try await calls[number].value == number) }
        #expect(sizes.withLock { $0.sorted() } == [44, 256])
    }

    @Test func `equal inputs run once only when the handler asks for it`() async throws {
        let seen = Locked<[[Int]]>([])
        let inputs = [1, 2, 1, 3, 2]
        let merged = try callTogether(inputs) { service in
            service.on(distinctBatch: Self.echo) { inputs in
                seen.withLock { $0.append(inputs) }
                return inputs.map { .success($0) }
            }
        }
        for (input, call) in zip(inputs, merged) { #expect(try await call.value == input) }
        let plain = try callTogether(inputs) { service in
            service.on(batch: Self.echo) { calls in
                seen.withLock { $0.append(calls.map(\.input)) }
                return calls.map { .success($0.input) }
            }
        }
        for (input, call) in zip(inputs, plain) { #expect(try await call.value == input) }
        #expect(seen.withLock { $0 } == [[1, 2, 3], inputs])
    }

    @Test func `a wrong number of results fails every call`() async throws {
        let calls =
            try callTogether([1, 2]) { $0.on(batch: Self.echo) { _ in [.success(1)] } }
            + callTogether([1, 2]) { $0.on(distinctBatch: Self.echo) { _ in [] } }
        for call in calls { await #expect(throws: BatchCountError.self) { try await call.value } }
    }

    @Test(arguments: [1, 2]) func `the handler is cancelled with the last of its calls`(cancelled: Int) async throws {
        let (begun, gate, ended) = (Signal<Void>(), Signal<Void>(), Signal<Bool>())
        let calls = try callTogether([0, 1]) { service in
            service.on(batch: Self.echo) { calls in
                defer { ended.send(Task.isCancelled) }
                begun.send()
                try await gate.value
                return calls.map { .success($0.input) }
            }
        }
        try await begun.value
        for call in calls.prefix(cancelled) {
            call.cancel()
            await #expect(throws: CancellationError.self) { try await call.value }
        }
        if cancelled == 1 {
            gate.send()
            #expect(try await calls[1].value == 1)
        }
        #expect(try await ended.value == (cancelled == 2))
    }
}
