import ApusCoordination
import ApusGRPC
import ApusHosting
import ApusPrimitives
import ApusRPC
import ApusResilience
import TestSupport
import Testing

/// Calls by frames to a registered service, which behave the same through a socket and within the process.
@Suite(.timeLimit(.minutes(2))) struct FrameHostTests {
    private static let wait = RPCMethod<Int, Int>("Test.Wait")
    private static let twice = RPCStreamingMethod<Int, Int>("Test.Twice", streaming: .output)

    private func service(_ latch: Latch? = nil) -> RPCService {
        RPCService("Test") { service in
            service.on(Self.wait) { number in
                try await latch?.wait()
                return number
            }
            service.on(Self.twice) { numbers, answers in
                for try await number in numbers { for _ in 0..<2 { try await answers.send(number) } }
            }
        }
    }

    private final class Tally: Codable, Sendable {
        let count: Locked<Int>

        init() { count = Locked(1) }
        init(from decoder: any Decoder) throws { count = Locked(try Int(from: decoder)) }
        func encode(to encoder: any Encoder) throws { try count.withLock { $0 }.encode(to: encoder) }
    }

    @Test(arguments: [false, true]) func `a handler cannot mutate its caller's values`(inProcess: Bool) async throws {
        let raise = RPCMethod<[String: Tally], Int>("Test.Raise")
        try await Fleet.run { fleet in
            try await fleet.start(
                "api", RPCService("Test") { $0.on(raise) { $0["a"]!.count.withLock { exchange(&$0, with: 2) } } })
            let tally = Tally()
            #expect(try await fleet.client(inProcess: inProcess).call(raise, ["a": tally], of: "api", by: .frames) == 1)
            #expect(tally.count.withLock { $0 } == 1)
        }
    }

    @Test(arguments: [false, true]) func `within the process nothing is copied`(inProcess: Bool) async throws {
        let place = RPCMethod<[Int], Int>("Test.Place")
        let address: @Sendable ([Int]) -> Int = { $0.withUnsafeBytes { Int(bitPattern: $0.baseAddress) } }
        try await Fleet.run { fleet in
            try await fleet.start("api", RPCService("Test") { $0.on(place) { address($0) } })
            let numbers = Array(0..<100)
            let seen = try await fleet.client(inProcess: inProcess).call(place, numbers, of: "api", by: .frames)
            #expect((seen == address(numbers)) == inProcess)
        }
    }

    @Test(arguments: [false, true]) func `a caller may have other types and methods`(inProcess: Bool) async throws {
        try await Fleet.run { fleet in
            try await fleet.start("api", service())
            let client = fleet.client(inProcess: inProcess)
            for (name, status) in Array(repeating: ("Test.Nope", 501), count: 20) + [("Test.Wait", 422)] {
                let problem = await #expect(throws: Problem.self) {
                    try await client.call(RPCMethod<String, Int>(name), "x", of: "api", by: .frames)
                }
                #expect(problem?.status == status)
            }
            #expect(try await client.call(RPCMethod<Int8, Int32>("Test.Wait"), 7, of: "api", by: .frames) == 7)
        }
    }

    @Test(arguments: [false, true]) func `the host's limit and deadline apply`(inProcess: Bool) async throws {
        let latch = Latch()
        try await Fleet.run { fleet in
            try await fleet.start("narrow", service(latch)) { $0.maxConcurrentRequests = 1 }
            try await fleet.start("hasty", service(Latch())) { $0.requestTimeout = .milliseconds(20) }
            let client = fleet.client(inProcess: inProcess)
            client.update(.off)
            async let first = client.call(Self.wait, 1, of: "narrow", by: .frames)
            try await eventually { latch.arrived == 1 }
            let full = await #expect(throws: Problem.self) {
                try await client.call(Self.wait, 2, of: "narrow", by: .frames)
            }
            #expect(full?.extensions["policy"] == "concurrency-limit" && full?.isBeforeWork == true)
            let late = await #expect(throws: Problem.self) {
                try await client.call(Self.wait, 2, of: "hasty", by: .frames)
            }
            #expect(late?.status == 504)
            latch.open()
            #expect(try await first == 1)
        }
    }

    @Test(arguments: [false, true])
    func `a rolling restart fails no call and runs none twice`(inProcess: Bool) async throws {
        let (handled, isOver) = (Locked(0), Locked(false))
        let counting = RPCService("Test") { $0.on(Self.wait) { _ in handled.withLock { exchange(&$0, with: $0 + 1) } } }
        try await Fleet.run { fleet in
            try await fleet.start("api", id: "0", counting)
            let client = fleet.client(inProcess: inProcess)
            try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<8 {
                    group.addTask {
                        var answered = 0
                        while !isOver.withLock({ $0 }) {
                            _ = try await client.call(Self.wait, 1, of: "api", by: .frames)
                            answered += 1
                            await Task.yield()
                        }
                        return answered
                    }
                }
                for number in 1...5 {
                    try await fleet.start("api", id: "\(number)", counting)
                    let before = handled.withLock { $0 }
                    try await eventually { handled.withLock { $0 } > before + 50 }
                    try await fleet.stop("\(number - 1)")
                }
                isOver.withLock { $0 = true }
                #expect(try await group.reduce(0, +) == handled.withLock { $0 })
            }
        }
    }

    @Test(arguments: [false, true]) func `a killed host is not called any more`(inProcess: Bool) async throws {
        try await Fleet.run { fleet in
            try await fleet.start("api", service())
            let client = fleet.client(inProcess: inProcess)
            #expect(try await client.call(Self.wait, 1, of: "api", by: .frames) == 1)
            await fleet.kill("api")
            let problem = await #expect(throws: Problem.self) {
                try await client.call(Self.wait, 1, of: "api", by: .frames)
            }
            #expect(problem?.status == 502)
        }
    }

    @Test(arguments: [RPCWire.frames, .grpc]) func `a rejection that a handler relays does not cause a retry`(
        wire: RPCWire
    ) async throws {
        let handled = Locked(0)
        let passing = RPCService("Test") { service in
            service.on(Self.wait) { _ in
                handled.withLock { $0 += 1 }
                var rejection = GRPCError(.unavailable, "full")
                rejection.metadata.add("1", for: ServiceResponse.unprocessedHeader)
                throw rejection
            }
        }
        try await Fleet.run { fleet in
            try await fleet.start("api", passing)
            await #expect(throws: Problem.self) {
                try await fleet.client(inProcess: false).call(Self.wait, 1, of: "api", by: wire)
            }
            #expect(handled.withLock { $0 } == 1)
        }
    }

    @Test(arguments: [RPCWire.frames, .grpc]) func `streams are called by name`(wire: RPCWire) async throws {
        try await Fleet.run { fleet in
            for id in ["one", "two"] { try await fleet.start("api", id: id, service()) }
            if wire == .frames { await fleet.kill("one") }
            let client = fleet.client(inProcess: true)
            for number in 0..<10 {
                let sum = try await client.call(Self.twice, of: "api", by: wire) {
                    try await $0.send(number)
                } receiving: {
                    try await $0.reduce(0, +)
                }
                #expect(sum == 2 * number)
            }
        }
    }
}
