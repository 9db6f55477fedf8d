import ApusPrimitives
import ApusResilience
import Foundation
import TestSupport
import Testing

@testable import ApusRPC

/// Connections of net/rpc, with our own client and server.
@Suite struct NetRPCConnectionTests {
    private static let wait = RPCMethod<Int, Int>("Slow.Wait")
    private static let pad = RPCMethod<Int, String>("Slow.Pad", .safe)

    /// `wait` returns when `gate` is open, and counts what began and what was cancelled.
    private final class Slow: Sendable {
        let gate = Locked(false)
        let began = Locked(0)
        let cancelled = Locked(0)

        var service: RPCService {
            RPCService("Slow") { service in
                service.on(NetRPCConnectionTests.wait) { [self] number in
                    began.withLock { $0 += 1 }
                    do {
                        try await eventually {
                            try Task.checkCancellation()
                            return gate.withLock { $0 }
                        }
                    } catch {
                        cancelled.withLock { $0 += 1 }
                        throw error
                    }
                    return number
                }
                service.on(NetRPCConnectionTests.pad) { String(repeating: "x", count: $0) }
            }
        }
    }

    @Test(arguments: [NetRPCClient.Codec.gob, .json], [false, true])
    func `calls share a connection, and a slow one holds up no other`(
        codec: NetRPCClient.Codec, onEventLoop: Bool
    ) async throws {
        let slow = Slow()
        try await NetRPCBench.withClient(
            [slow.service, GoSide.arith], codec: codec, changing: { $0.handlersOnEventLoop = onEventLoop }
        ) { client in
            async let last = client.call(Self.wait, 7)
            try await withThrowingTaskGroup(of: Bool.self) { group in
                for number in 0..<200 {
                    group.addTask {
                        try await client.call(GoSide.multiply, .init(a: number, b: number)) == number * number
                    }
                }
                for try await isRight in group { #expect(isRight) }
            }
            slow.gate.withLock { $0 = true }
            #expect(try await last == 7)
        }
    }

    @Test func `calls are cancelled when the connection closes`() async throws {
        let slow = Slow()
        try await NetRPCBench.withClient([slow.service]) { client in
            let answer = Task { try await client.call(Self.wait, 7) }
            try await eventually { slow.began.withLock { $0 } == 1 }
            await client.close()
            await #expect(throws: Problem.self) { try await answer.value }
            try await eventually { slow.cancelled.withLock { $0 } == 1 }
        }
    }

    @Test func `a caller that gives up or is late does not wait`() async throws {
        let slow = Slow()
        try await NetRPCBench.withClient([slow.service, GoSide.arith]) { client in
            let call = Task { try await client.call(Self.wait, 7) }
            try await eventually { slow.began.withLock { $0 } == 1 }
            call.cancel()
            await #expect(throws: CancellationError.self) { try await call.value }
            let deadline = Deadline(after: .milliseconds(20), from: TimeSource.continuous.now())
            let late = await #expect(throws: Problem.self) {
                try await Deadline.$current.withValue(deadline) { try await client.call(Self.wait, 7) }
            }
            #expect(late?.status == 504)
            #expect(try await client.call(GoSide.multiply, .init(a: 2, b: 3)) == 6)
        }
    }

    @Test func `a call that takes too long is cancelled and gets an error`() async throws {
        let slow = Slow()
        try await NetRPCBench.withClient([slow.service], changing: { $0.callTimeout = .milliseconds(20) }) { client in
            let problem = await #expect(throws: Problem.self) { try await client.call(Self.wait, 7) }
            #expect(problem?.status == 500 && problem?.detail?.hasPrefix("the deadline passed") == true)
            #expect(slow.cancelled.withLock { $0 } == 1)
        }
    }

    @Test func `a server runs calls up to its limit, and the others wait`() async throws {
        let slow = Slow()
        var settings = NetRPCSettings()
        settings.maxCalls = 3
        try await NetRPCBench.withServer([slow.service], settings: settings) { port in
            let client = try await NetRPCClient.connect(host: "127.0.0.1", port: port)
            try await withThrowingTaskGroup(of: Int.self) { group in
                for number in 0..<10 { group.addTask { try await client.call(Self.wait, number) } }
                try await eventually { slow.began.withLock { $0 } == 3 }
                slow.gate.withLock { $0 = true }
                #expect(try await group.reduce(0, +) == 45)
            }
            await client.close()
        }
    }

    @Test func `a client rejects calls beyond its limit`() async throws {
        let slow = Slow()
        try await NetRPCBench.withClient([slow.service], changing: { $0.maxCalls = 1 }) { client in
            async let first = client.call(Self.wait, 1)
            try await eventually { slow.began.withLock { $0 } == 1 }
            let rejected = await #expect(throws: Problem.self) { try await client.call(Self.wait, 2) }
            #expect(rejected?.status == 503 && rejected?.isBeforeWork == true)
            slow.gate.withLock { $0 = true }
            #expect(try await first == 1)
        }
    }

    @Test func `a client that does not read its responses is disconnected`() async throws {
        let slow = Slow()
        var settings = NetRPCSettings()
        settings.stalledOutputTimeout = .milliseconds(50)
        try await NetRPCBench.withServer([slow.service], settings: settings) { port in
            let connection = try await RawConnection.connect(port: port, reads: false)
            try await connection.send(
                #"{"method":"Slow.Wait","params":[1],"id":1}{"method":"Slow.Pad","params":[16000000],"id":2}"#)
            try await eventually { slow.cancelled.withLock { $0 } == 1 }
            await connection.close()
        }
    }

    @Test func `an undecodable response is the server's fault`() async throws {
        try await NetRPCBench.withClient { client in
            let wrong = RPCMethod<GoSide.Factors, String>("Arith.Multiply")
            let problem = await #expect(throws: Problem.self) { try await client.call(wrong, .init(a: 1, b: 2)) }
            #expect(problem?.status == 502)
        }
    }
}
