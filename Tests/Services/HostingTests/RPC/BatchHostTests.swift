import ApusHosting
import ApusPrimitives
import ApusRPC
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(2))) struct BatchHostTests {
    private struct Number: Codable {
        let value: Int
    }

    private static let double = RPCMethod<Number, Int>("Test.Double", .safe)

    @Test(arguments: RPCWire.allCases) func `a lone call is a batch of one on every protocol`(wire: RPCWire)
        async throws
    {
        let sizes = Locked<[Int]>([])
        let service = RPCService("Test") { service in
            service.on(batch: Self.double) { calls in
                sizes.withLock { $0.append(calls.count) }
                return calls.map { .success(2 * $0.input.value) }
            }
        }
        try await Fleet.run { fleet in
            try await fleet.start("api", service)
            #expect(
                try await fleet.client(inProcess: false).call(Self.double, Number(value: 4), of: "api", by: wire) == 8)
            #expect(sizes.withLock { $0 } == [1])
        }
    }

    @Test(arguments: [false, true]) func `only the call that failed is retried`(inProcess: Bool) async throws {
        let seen = Locked<[Int]>([])
        let service = RPCService("Test") { service in
            service.on(batch: Self.double) { calls in
                calls.map(\.input.value).map { number in
                    let isFirst = seen.withLock { seen in
                        defer { seen.append(number) }
                        return !seen.contains(number)
                    }
                    return number == 3 && isFirst ? .failure(Problem(status: 503)) : .success(2 * number)
                }
            }
        }
        try await Fleet.run { fleet in
            try await fleet.start("api", service)
            let client = fleet.client(inProcess: inProcess)
            let calls = (0..<8).map { number in
                Task { try await client.call(Self.double, Number(value: number), of: "api", by: .frames) }
            }
            for (number, call) in calls.enumerated() { #expect(try await call.value == 2 * number) }
            #expect(seen.withLock { $0.sorted() } == [0, 1, 2, 3, 3, 4, 5, 6, 7])
        }
    }
}
