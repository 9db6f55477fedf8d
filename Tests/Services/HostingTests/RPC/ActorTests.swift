import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import Distributed
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusRPC

distributed actor Till {
    typealias ActorSystem = ServiceActorSystem

    struct Short: Error, Codable, Equatable { let by: Int }

    distributed actor Drawer {
        typealias ActorSystem = ServiceActorSystem

        distributed func open() {}
    }

    private let instance: String
    private var cash = 0

    init(_ instance: String, _ system: ServiceActorSystem) {
        actorSystem = system
        self.instance = instance
    }

    distributed var home: String { instance }

    @discardableResult distributed func add(_ amount: Int) -> Int {
        cash += amount
        return cash
    }

    distributed func move(_ amount: Int, to other: Till) async throws {
        guard amount != 0 else { throw Problem.unauthorized("nothing") }
        guard amount > 0 else { throw POSIXError(.EINVAL) }
        guard amount <= cash else { throw Short(by: amount - cash) }
        cash -= amount
        try await other.add(amount)
    }
}

@Suite(.timeLimit(.minutes(2))) struct ActorTests {
    private let add = "$s12HostingTests4TillC3addyS2iYaKFTE"

    private func system(_ fleet: Fleet, time: TimeSource = .continuous) -> ServiceActorSystem {
        ServiceActorSystem(
            directory: fleet.directory, errors: [Till.Short.self], settings: Fleet.settings(inProcess: false),
            time: time, logger: .silent)
    }

    @discardableResult private func start(
        _ id: String, in fleet: Fleet, settings: ActorHost.Settings = .init(), time: TimeSource = .continuous,
        loading: @escaping @Sendable () async throws -> Void = {}
    ) async throws -> ActorHost {
        let system = system(fleet, time: time)
        let kind = ActorKind(Till.self) { _ in
            try await loading()
            return Till(id, system)
        }
        let actors = ActorHost(system, instance: id, kinds: [kind], settings: settings)
        try await fleet.start("tills", id: id, actors.rpc, services: [actors])
        return actors
    }

    private func tills(_ count: Int, _ fleet: Fleet) throws -> [Till] {
        let system = system(fleet)
        return try (0..<count).map { try system.actor(Till.self, key: "\($0)", of: "tills") }
    }

    @Test func `the page shows code that runs`() async throws {
        let code = try PageSamples.blocks(
            of: "Tests/Services/HostingTests/RPC/ActorPage.swift", from: "// Guide", to: "// End")
        #expect(try PageSamples.missing(code, from: "docs/guides/services/actors.md") == [])
        try await Fleet.run { fleet in
            async let _: Void = ActorPage.serve("one", fleet.store, fleet.directory)
            try await eventually { !fleet.directory.instances(of: "carts").isEmpty }
            for count in 1...2 {
                #expect(try await ActorPage.call(ServiceActorSystem(directory: fleet.directory)) == count)
            }
        }
    }

    @Test func `all callers of a key reach the same actor`() async throws {
        try await Fleet.run { fleet in
            let made = Locked(0)
            for id in ["a", "b", "c"] { try await start(id, in: fleet) { made.withLock { $0 += 1 } } }
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<4 { for till in try tills(10, fleet) { group.addTask { try await till.add(1) } } }
            }
            for till in try tills(10, fleet) { #expect(try await till.add(0) == 4) }
            #expect(made.withLock { $0 } == 10)
        }
    }

    @Test func `actors move to an instance that joins and back when it leaves, and the others stay`() async throws {
        try await Fleet.run { fleet in
            let (a, b, tills) = (try await start("a", in: fleet), try await start("b", in: fleet), try tills(60, fleet))
            for till in tills { try await till.add(1) }
            try await start("c", in: fleet)
            var moved: Set<Till> = []
            for till in tills where try await till.home == "c" { moved.insert(till) }
            #expect((10...30).contains(moved.count))
            try await eventually { a.count + b.count == 60 - moved.count }
            try await fleet.stop("c")
            try await eventually { fleet.directory.instances(of: "tills").count == 2 }
            for till in tills { #expect(try await till.add(0) == (moved.contains(till) ? 0 : 1)) }
        }
    }

    @Test func `an actor that moves and returns during a call is not duplicated`() async throws {
        try await Fleet.run { fleet in
            let latch = Latch()
            try await start("a", in: fleet) { try await latch.wait() }
            let (till, client) = (try tills(1, fleet)[0], fleet.client(inProcess: false))
            async let slow = till.add(1)
            try await eventually { latch.arrived == 1 }
            let other = ServiceInstance(
                service: "tills", id: "b", host: "127.0.0.1", port: try await freePorts(1)[0], weight: 10_000)
            let registry = ServiceRegistry(store: fleet.store, logger: .silent)
            try await registry.register(other)
            try await eventually { till.actorSystem.owner(of: till.id)?.id == "b" }
            // Instance "a" rejects the call, which shows that it has seen the move.
            _ = try? await client.call(
                ActorCall.method, .init(address: till.id, target: add, arguments: []), of: "tills", by: .frames)
            try await registry.deregister(other)
            try await eventually { till.actorSystem.owner(of: till.id)?.id == "a" }
            let rejection = await #expect(throws: Problem.self) { try await till.add(1) }
            #expect(rejection?.extensions["policy"] == "actor-placement" && latch.arrived == 1)
            latch.open()
            #expect(try await slow == 1)
            #expect(try await till.add(1) == 1)
        }
    }

    @Test func `a lost node is an error until the registry drops it`() async throws {
        try await Fleet.run { fleet in
            for id in ["a", "b"] { try await start(id, in: fleet) }
            let till = try tills(1, fleet)[0]
            let owner = try #require(till.actorSystem.owner(of: till.id))
            #expect(try await till.home == owner.id)
            await fleet.kill(owner.id)
            for _ in 0..<8 {
                let problem = await #expect(throws: Problem.self) { try await till.add(1) }
                #expect([502, 503].contains(problem?.status))
            }
            _ = try await fleet.store.delete(.init(.key(owner.key)))
            try await eventually { fleet.directory.instances(of: "tills").count == 1 }
            #expect(try await till.add(1) == 1)
        }
    }

    @Test func `actors are arguments, and their errors arrive without opening a breaker`() async throws {
        try await Fleet.run { fleet in
            for id in ["a", "b"] { try await start(id, in: fleet) }
            let tills = try tills(2, fleet)
            try await tills[0].add(5)
            for _ in 0..<20 {
                await #expect(throws: Problem.internalError()) { try await tills[0].move(-1, to: tills[1]) }
            }
            await #expect(throws: Till.Short(by: 2)) { try await tills[0].move(7, to: tills[1]) }
            await #expect(throws: Problem.unauthorized("nothing")) { try await tills[0].move(0, to: tills[1]) }
            try await tills[0].move(3, to: tills[1])
            #expect(try await tills[1].add(0) == 3)
        }
    }

    @Test func `actors are bounded in number, dropped when idle, and made again after a failure`() async throws {
        let (time, isBroken) = (ManualTime(), Locked(true))
        var settings = ActorHost.Settings()
        settings.maxActors = 1
        try await Fleet.run { fleet in
            let host = try await start("a", in: fleet, settings: settings, time: time.source) {
                if isBroken.withLock({ exchange(&$0, with: false) }) { throw Problem.notFound("no state") }
            }
            let tills = try tills(2, fleet)
            await #expect(throws: Problem.notFound("no state")) { try await tills[0].add(1) }
            try await tills[0].add(1)
            let full = await #expect(throws: Problem.self) { try await tills[1].add(1) }
            #expect(full?.extensions["policy"] == "max-actors")
            for _ in 0..<2 {
                try await time.waitForSleepers()
                #expect(host.count == 1)
                time.advance(by: settings.maxIdle)
            }
            try await eventually { host.count == 0 }
            #expect(try await tills[1].add(1) == 1)
        }
    }

    @Test func `a method of another type, a wrong argument and a foreign key are rejected`() async throws {
        try await Fleet.run { fleet in
            try await start("a", in: fleet)
            let till = try tills(1, fleet)[0]
            let other = await #expect(throws: Problem.self) {
                try await Cart.resolve(id: till.id, using: till.actorSystem).add("x")
            }
            let nested = await #expect(throws: Problem.self) {
                try await Till.Drawer.resolve(id: till.id, using: till.actorSystem).open()
            }
            #expect(other?.status == 501 && nested?.status == 501)

            let client = fleet.client(inProcess: false)
            for arguments in [[], [Data("true".utf8)]] {
                let call = ActorCall(address: till.id, target: add, arguments: arguments)
                let reply = try await client.call(ActorCall.method, call, of: "tills", by: .frames)
                #expect(
                    try JSONCoding.decode(WholeProblem.self, from: reply.value).restored.extensions["field"]
                        == "arguments[0]")
            }
            let stray = ActorCall(
                address: .init(service: "others", type: till.id.type, key: "0"), target: add, arguments: [])
            let rejection = await #expect(throws: Problem.self) {
                try await client.call(ActorCall.method, stray, of: "tills", by: .frames)
            }
            #expect(rejection?.extensions["policy"] == "actor-placement")
        }
    }
}
