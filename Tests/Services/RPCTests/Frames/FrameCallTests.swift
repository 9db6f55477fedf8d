import ApusPrimitives
import ApusResilience
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

@Suite(.timeLimit(.minutes(2))) struct FrameCallTests {
    private enum Shape: Codable, Equatable {
        case circle(radius: Double, drawn: Date)
        case none
    }

    private struct Drawing: Codable, Equatable {
        var name: String?
        var sizes: [String: [Int]]
    }

    private func echo<Value: Codable & Sendable & Equatable>(_ value: Value) async throws {
        let method = RPCMethod<Value, Value>("Test.Echo")
        try await FrameBench.run(adding: { $0.on(method) { $0 } }) { _, client in
            let answer = try await client.call(method, value)
            #expect(answer == value)
        }
    }

    @Test func `values arrive as they were sent, including those that protobuf cannot represent`() async throws {
        try await echo(Data(repeating: 3, count: 1_000_000))
        try await echo([UInt8]())
        try await echo(ByteBuffer(string: "swift"))
        try await echo(Int?.none)
        try await echo([1, nil] as [Int?])
        try await echo(NoContent())
        try await echo(Drawing(name: "Zoë", sizes: ["a": [.min, .max]]))
        try await echo([Shape.none, .circle(radius: .infinity, drawn: Date(timeIntervalSince1970: 1.25))])
        try await echo(["a": [1, "b"]] as JSONValue)
    }

    @Test func `a problem arrives whole, and another error stays in the log`() async throws {
        let fail = RPCMethod<Bool, Int>("Test.Fail")
        let problem = Problem("sold-out", status: 409, extensions: ["left": 2]).retrying(after: .seconds(3))
        try await FrameBench.run(adding: { $0.on(fail) { throw $0 ? problem : POSIXError(.EIO) } }) { _, client in
            await #expect(throws: problem) { try await client.call(fail, true) }
            await #expect(throws: Problem.internalError()) { try await client.call(fail, false) }
        }
    }

    @Test(arguments: [false, true])
    func `calls beyond the credit wait, and those beyond the queue are rejected`(onLoop: Bool) async throws {
        try await FrameBench.run(changing: { ($0.maxCalls, $0.handlersOnEventLoop) = (4, onLoop) }) { bench, client in
            _ = try await client.call(FrameBench.double, 1)
            try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<9 { group.addTask { try await client.call(FrameBench.wait, 1) } }
                let first = await group.nextResult()
                let rejection = #expect(throws: Problem.self) { try first?.get() }
                #expect(rejection?.status == 503 && rejection?.isBeforeWork == true)
                try await bench.untilWaiting(4)
                bench.gate.send()
                #expect(try await group.reduce(0, +) == 8)
            }
        }
    }

    @Test func `a cancelled call ends its handler and returns its credit`() async throws {
        try await FrameBench.run(changing: { $0.maxCalls = 1 }) { bench, client in
            for _ in 0..<5 {
                let call = Task { try await client.call(FrameBench.wait, 1) }
                try await bench.untilWaiting(1)
                call.cancel()
                await #expect(throws: CancellationError.self) { try await call.value }
                try await bench.untilWaiting(0)
            }
            let late = await #expect(throws: Problem.self) {
                try await Deadline.$current.withValue(
                    Deadline(after: .milliseconds(20), from: TimeSource.continuous.now())
                ) {
                    try await client.call(FrameBench.wait, 1)
                }
            }
            #expect(late?.status == 504)
        }
    }

    @Test func `a closed connection ends calls on both sides`() async throws {
        try await FrameBench.run { bench, client in
            let call = Task { try await client.call(FrameBench.wait, 1) }
            try await bench.untilWaiting(1)
            await client.close()
            #expect(await #expect(throws: Problem.self) { try await call.value }?.status == 502)
            try await bench.untilWaiting(0)
        }
    }

    @Test func `an unread stream blocks its sender and no other call`() async throws {
        let (sent, window) = (Locked(0), FrameStream.window / FrameStream.minCost)
        try await FrameBench.run { bench, client in
            async let total = client.call(FrameBench.sum) { numbers in
                for number in 1...2_000 {
                    try await numbers.send(number)
                    sent.withLock { $0 += 1 }
                }
            } receiving: {
                try await $0.reduce(0, +)
            }
            try await eventually { sent.withLock { $0 } >= window }
            for number in 0..<20 { #expect(try await client.call(FrameBench.double, number) == number * 2) }
            #expect(sent.withLock { $0 } == window)
            bench.gate.send()
            #expect(try await total == 2_001_000)
        }
    }

    @Test func `values larger than the window pass both ways in order, and then the error`() async throws {
        let echo = RPCStreamingMethod<[UInt8], [UInt8]>("Test.Echo", streaming: .both)
        let sizes = (0..<40).map { $0 % 3 == 0 ? FrameStream.window * 2 + $0 : $0 }
        try await FrameBench.run(adding: { service in
            service.on(echo) { values, answers in
                for try await value in values { try await answers.send(value) }
                throw Problem.conflict("enough")
            }
        }) { _, client in
            var seen: [Int] = []
            await #expect(throws: Problem.conflict("enough")) {
                try await client.call(echo) { values in
                    for size in sizes { try await values.send(Array(repeating: 1, count: size)) }
                } receiving: { answers in
                    for try await answer in answers { seen.append(answer.count) }
                }
            }
            #expect(seen == sizes)
        }
    }

    @Test func `a sender that throws cancels the handler`() async throws {
        try await FrameBench.run { bench, client in
            await #expect(throws: POSIXError.self) {
                try await client.call(FrameBench.sum) { _ in
                    try await bench.untilWaiting(1)
                    throw POSIXError(.EIO)
                } receiving: {
                    try await $0.reduce(0, +)
                }
            }
            try await bench.untilWaiting(0)
        }
    }
}
