import ApusGRPC
import ApusPrimitives
import NIOCore
import NIOPosix
import Testing

@testable import ApusRPC

/// A caller and a server that were built from different versions of a type.
@Suite(.timeLimit(.minutes(1))) struct SchemaChangeTests {
    struct Line: Codable, Equatable {
        var count = 3
        var cents = 500
        var tax: Int? = 10
    }

    struct Inserted: Codable, Equatable {
        var discount: Int?
        var count = 3
        var cents = 500
        var tax: Int? = 10
    }

    struct Removed: Codable, Equatable {
        var count = 3
        var cents = 500
    }

    struct Reordered: Codable, Equatable {
        var cents = 500
        var tax: Int? = 10
        var count = 3
    }

    struct Retyped: Codable, Equatable {
        var count: Int32 = 3
        var cents: Double = 500
        var tax: Int? = 10
    }

    struct Order<Item: Codable & Equatable & Sendable>: Codable, Equatable {
        var lines: [Item]
        var gifts: [String: Item]

        init(_ item: Item) { (lines, gifts) = ([item, item], ["ada": item]) }
    }

    enum Wire: CaseIterable {
        case frames, grpc, direct
    }

    /// Sends `old` to a server that expects `new`, and returns how often a handler has run.
    private func exchange<Old: Codable & Equatable & Sendable, New: Codable & Equatable & Sendable>(
        _ old: Old, _ new: New, readAs answer: Old? = nil, by wire: Wire
    ) async throws -> Int {
        let (runs, answer) = (Locked(0), answer ?? old)
        let add: @Sendable (inout RPCService) -> Void = { service in
            service.on(RPCMethod<New, Bool>("Test.Check")) { value in
                runs.withLock { $0 += 1 }
                return value == new
            }
            service.on(RPCMethod<Int, New>("Test.Get")) { _ in new }
            service.on(batch: RPCMethod<New, New>("Test.Echo", .safe)) { $0.map { .success($0.input) } }
            service.on(RPCStreamingMethod<New, New>("Test.Stream", streaming: .both)) { values, answers in
                for try await value in values where value == new { try await answers.send(value) }
            }
        }
        let (check, get) = (RPCMethod<Old, Bool>("Test.Check"), RPCMethod<Int, Old>("Test.Get"))
        let (echo, stream) = (
            RPCMethod<Old, Old>("Test.Echo", .safe), RPCStreamingMethod<Old, Old>("Test.Stream", streaming: .both)
        )
        let send: @Sendable (RPCSender<Old>) async throws -> Void = { for _ in 0..<2 { try await $0.send(old) } }
        let receive: @Sendable (RPCValues<Old>) async throws -> [Old] = {
            try await $0.reduce(into: []) { $0.append($1) }
        }
        switch wire {
        case .direct:
            let service = RPCService("Test", add)
            for _ in 0..<2 { #expect(try await service.call(check, old)) }
            #expect(try await service.call(get, 0) == answer)
        case .frames:
            try await FrameBench.run(adding: add) { _, client in
                for _ in 0..<2 { #expect(try await client.call(check, old)) }
                #expect(try await client.call(get, 0) == answer)
                async let (first, second) = (client.call(echo, old), client.call(echo, old))
                let echoed = try await [first, second]
                #expect(echoed == [answer, answer])
                #expect(try await client.call(stream, sending: send, receiving: receive) == [answer, answer])
            }
        case .grpc:
            var settings = GRPCServerSettings()
            settings.eventLoopGroup = MultiThreadedEventLoopGroup.singleton
            let server = GRPCServer(services: [try GRPCService(RPCService("Test", add))], settings: settings)
            async let _: Void = server.run()
            try await GRPCClient.with("127.0.0.1:\(try await server.boundAddress.port!)") { client in
                #expect(try await client.call(stream, sending: send, receiving: receive) == [answer, answer])
                for _ in 0..<2 { #expect(try await client.call(check, old)) }
                #expect(try await client.call(get, 0) == answer)
                let echoed = try await client.call(echo, old)
                #expect(echoed == answer)
            }
        }
        return runs.withLock { $0 }
    }

    @Test(arguments: Wire.allCases) func `an empty optional list stays empty, and nil stays nil`(wire: Wire)
        async throws
    {
        struct Filter: Codable, Equatable {
            var numbers: [Int]?
            var names: Set<String>?
            var lines: [Line]?
            var labels: [String: Int]?
            var bytes: [UInt8]?
        }
        let empty = Filter(numbers: [], names: [], lines: [], labels: [:], bytes: [])
        for filter in [empty, Filter(), Filter(numbers: [0], lines: [])] {
            #expect(try await exchange(filter, filter, by: wire) == 2)
        }
        #expect(try await exchange(Order(empty), Order(empty), by: wire) == 2)
        for list in [[], nil] as [[Int]?] { #expect(try await exchange(list, list, by: wire) == 2) }
    }

    @Test(arguments: Wire.allCases)
    func `fields that were inserted, removed, moved or widened are read by name`(wire: Wire) async throws {
        #expect(try await exchange(Line(), Line(), by: wire) == 2)
        #expect(try await exchange(Line(), Inserted(), by: wire) == 2)
        #expect(try await exchange(Inserted(discount: 1), Line(), readAs: Inserted(), by: wire) == 2)
        #expect(try await exchange(Line(), Removed(), readAs: Line(tax: nil), by: wire) == 2)
        #expect(try await exchange(Line(), Reordered(), by: wire) == 2)
        #expect(try await exchange(Line(), Retyped(), by: wire) == 2)
        #expect(try await exchange(Order(Line()), Order(Inserted()), by: wire) == 2)
        #expect(try await exchange(Line?.some(Line()), Line(), by: wire) == 2)
    }

    @Test func `a value that does not fit the new type is an error`() async throws {
        try await FrameBench.run(adding: { $0.on(RPCMethod<UInt64, Int>("Test.Count")) { _ in 0 } }) { _, client in
            let problem = await #expect(throws: Problem.self) {
                try await client.call(RPCMethod<Int, Int>("Test.Count"), -1)
            }
            #expect((400..<500).contains(problem?.status ?? 0))
        }
    }

    @Test func `equal schemas use positions whatever the types are called, and others cost no further frame`()
        async throws
    {
        struct Renamed: Codable {
            var count: Int
            var cents: Int
        }
        let add = { (service: inout RPCService) in service.on(RPCMethod<Removed, Int>("Test.Count")) { $0.count } }
        // The names alone would exceed this limit.
        try await FrameBench.run(changing: { $0.maxMessageBytes = 64 }, adding: add) { _, client in
            let line = Renamed(count: .max, cents: .max)
            let count = try await client.call(RPCMethod<Renamed, Int>("Test.Count"), line)
            #expect(count == .max)
        }
        try await FrameBench.run(adding: add) { bench, _ in
            let tap = FrameTap(port: bench.port)
            let call = tap.begin(RPCMethod<Inserted, Int>("Test.Count"), Inserted())
            try await tap.greet()
            #expect(try await call.value == 3)
            #expect(tap.writes == [[.call]])
            await tap.client.close()
        }
    }
}
