import ApusApp
import ApusChannels
import ApusCoordination
import ApusKV
import ApusPlacement
import TestSupport
import Testing

final class PartitionClientTests {
    private let stage = RoutingStage()
    private let first = RoutingStage.partition(1, keys: "ann")
    private let second = RoutingStage.partition(2, keys: "bob")

    @Test(arguments: [RPCWire.frames, .rest]) func `calls follow their route and the slots`(wire: RPCWire) async throws
    {
        try await stage.start("one", first)
        try await stage.start("two", second)
        for (client, home) in [(stage.client(), "one"), (stage.client(of: second), "two")] {
            #expect(try await client.who(by: wire) == home)
            #expect(try await client.who(.key("ann"), by: wire) == "one")
            #expect(try await client.who(.key("bob"), by: wire) == "two")
            #expect(try await client.who(.partition(2), by: wire) == "two")
        }
        second.update(slots: [PartitionRoute.slot(of: "cy")])
        try await eventually { stage.directory.instances(of: "api").last?.partition == second.label }
        #expect(try await stage.client().who(.key("cy"), by: wire) == "two")
    }

    @Test func `a call waits for a handover, and gets 503 without an owner`() async throws {
        try await stage.start("one", first)
        try await stage.start("two", second)
        await stage.stop("two")
        try await eventually { stage.directory.allInstances(of: "api").count == 1 }
        let hurried = stage.client()
        hurried.update(.init(deadline: .milliseconds(50)))
        let problem = await #expect(throws: Problem.self) { try await hurried.who(.key("bob")) }
        #expect(problem?.status == 503 && problem?.retryAfter == .seconds(1))

        let time = ManualTime()
        let client = ServiceClient(directory: stage.directory, time: time.source)
        // The host would compare a deadline with its own clock.
        client.update(.init(deadline: nil))
        async let waiting = client.who(.key("bob"))
        try await time.waitForSleepers()
        try await stage.start("successor", RoutingStage.partition(2, epoch: 2, keys: "bob"))
        time.advance(by: .seconds(1))
        #expect(try await waiting == "successor")
    }

    @Test func `a partition calls itself without a registration, and never its successor`() async throws {
        try await stage.start("two", second)
        _ = try await stage.store.delete(DeleteRangeRequest(.prefix(ServiceInstance.keyPrefix)))
        try await stage.start("successor", RoutingStage.partition(2, epoch: 2, keys: "bob"))
        let client = stage.client(of: second)
        #expect(try await client.who() == "two")
        await stage.stop("two")
        await #expect(throws: Problem.self) { try await client.who() }
    }

    @Test func `a slow partition fills only its own bulkhead`() async throws {
        let (entered, released) = (Signal<Void>(), Signal<Void>())
        try await stage.start("one", first)
        try await stage.start(
            "two", second,
            onCall: {
                entered.send()
                try await released.value
            })
        let client = stage.client()
        client.update(.init(bulkhead: .init(maxConcurrent: 1, maxWaiting: 0)))
        async let slow = client.who(.partition(2))
        try await entered.value
        await #expect(throws: Problem.self) { try await client.who(.partition(2)) }
        #expect(try await client.who(.partition(1)) == "one")
        released.send()
        #expect(try await slow == "two")
    }

    @Test(arguments: [true, false]) func `a stopped host releases its client, and can be rebuilt`(gracefully: Bool)
        async throws
    {
        weak var released: ServiceClient?
        do {
            let client = stage.client(of: first)
            released = client
            try await stage.start("one", first, onCall: { withExtendedLifetime(client) {} })
            #expect(try await client.who() == "one")
        }
        await stage.stop("one", gracefully: gracefully)
        try await eventually(within: .seconds(20)) { released == nil }
        try await stage.start("one", RoutingStage.partition(1, epoch: 2))
        #expect(try await stage.client().who() == "one")
    }
}
