import ApusGRPC
import Foundation
import NIOCore
import Testing

@testable import ApusRPC

/// Services by gRPC, our client on the other side.
@Suite(.timeLimit(.minutes(1))) struct GRPCWireTests {
    @Test func `methods of all four kinds are called by their declaration`() async throws {
        try await GRPCNumbers.calling { client in
            #expect(try await client.call(GRPCNumbers.multiply, .init(a: 6, b: -7)) == -42)
            let all = GRPCNumbers.Everything(
                flag: true, count: .max, ratio: 0.5, text: "ü", bytes: Data([0]), at: Date(timeIntervalSince1970: 1.5),
                size: .veryLarge, part: .init(name: "a", parts: [.init(name: "b")]), list: [.init()],
                map: ["k": .init(name: "v")], grid: [[1], []], limit: 0, note: "")
            #expect(try await client.call(GRPCNumbers.echo, all) == all)
            let sum = try await client.call(GRPCNumbers.sum) { numbers in
                for number in 1...100 { try await numbers.send(number) }
            } receiving: { answers in
                try await answers.reduce(into: []) { $0.append($1) }
            }
            #expect(sum == [5050])
            let count = try await client.call(GRPCNumbers.count) {
                try await $0.send(4)
            } receiving: {
                try await $0.reduce(into: []) { $0.append($1) }
            }
            #expect(count == [0, 1, 2, 3])
            let doubled = try await client.call(GRPCNumbers.double) { numbers in
                for number in 0..<1000 { try await numbers.send(number) }
            } receiving: {
                try await $0.reduce(0, +)
            }
            #expect(doubled == 999_000)
        }
    }

    @Test func `a problem comes back whole`() async throws {
        try await GRPCNumbers.calling { client in
            let problem = await #expect(throws: Problem.self) {
                try await client.call(GRPCNumbers.divide, .init(a: 1, b: 0))
            }
            #expect(problem?.status == 422 && problem?.slug == "division" && problem?.title == "Division by Zero")
            #expect(problem?.detail == "b must not be 0: 1 ÷ 0" && problem?.retryAfter == .seconds(7))
            #expect(problem?.extensions == ["field": "b", "exact": 9_007_199_254_740_993])
            let error = await #expect(throws: GRPCError.self) {
                try await client.unary(raw: "test.Numbers/Divide", ByteBuffer(bytes: [8, 1]))
            }
            #expect(error?.code == .invalidArgument && error?.message == "b must not be 0: 1 ÷ 0")
        }
    }

    @Test func `bad messages get an error with the field's name, and the connection stays open`() async throws {
        try await GRPCNumbers.calling { client in
            let wrong: [([UInt8], String)] = [
                ([8], "a"), ([8, 1, 18, 1, 0], "b"), ([10, 0xFF, 1], "a"), ([0x0F], "a"),
            ]
            for (bytes, field) in wrong {
                let error = await #expect(throws: GRPCError.self) {
                    try await client.unary(raw: "test.Numbers/Multiply", ByteBuffer(bytes: bytes))
                }
                #expect(error?.code == .invalidArgument && error?.message.contains("\"\(field)\"") == true)
            }
            let missing = await #expect(throws: Problem.self) {
                try await client.call(RPCMethod<Int, Int>("test.Numbers.Missing"), 1)
            }
            #expect(missing?.status == 501)
            let product = try await client.call(GRPCNumbers.multiply, .init(a: 2, b: 2))
            #expect(product == 4)
        }
    }

    @Test func `a method that takes one message rejects an empty stream`() async throws {
        try await GRPCNumbers.calling { client in
            let none = await #expect(throws: Problem.self) {
                try await client.call(GRPCNumbers.count) { _ in
                } receiving: {
                    for try await _ in $0 {}
                }
            }
            #expect(none?.status == 400)
            struct Own: Error {}
            await #expect(throws: Own.self) {
                try await client.call(GRPCNumbers.sum) { _ in
                    throw Own()
                } receiving: {
                    for try await _ in $0 {}
                }
            }
        }
    }

    @Test func `a status without a problem becomes the one that it stands for`() {
        for (code, status) in [
            (GRPCCode.unavailable, 503), (.notFound, 404), (.deadlineExceeded, 504), (.unknown, 500),
            (.init(rawValue: 99), 500),
        ] {
            let problem = Problem(GRPCError(code, "why"))
            #expect(problem.status == status && problem.detail == "why")
        }
        for status in [400, 401, 403, 404, 409, 412, 429, 499, 500, 501, 503, 504] {
            #expect(GRPCStatusTable.status(of: GRPCStatusTable.code(of: status)) == status)
        }
    }
}
