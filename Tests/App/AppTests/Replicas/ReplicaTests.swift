import ApusCoordination
import ApusKV
import ApusPrimitives
import ArgumentParser
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Applications with `DATABASE_URL` alone.
@Suite(.tags(.system)) struct ReplicaTests {
    private let url: String

    init() async throws {
        let server = try await PostgresServer.shared
        url = try await server.newDatabase()
        // Replicas that start together wait for each other's write locks, also on a busy machine.
        try await server.sql("ALTER DATABASE \(try #require(url.split(separator: "/").last)) SET lock_timeout = '60s'")
    }

    @Test func `waiting events and dead letters outlive the process and its directory`() async throws {
        let publisher = try await Replica.start(Hotel.self, url, running: ["rooms"])
        let database = publisher["rooms"].database
        try await database.transaction { sql in for guest in ["poison", "ada"] { try sql.publish(Hotel.left, guest) } }
        try await eventually { try await Outbox.count(in: database) == 0 }
        try await publisher.stop()

        func deadLetters() async throws -> [String] {
            let environment = AppEnvironment(of: Hotel.name, ["DATABASE_URL": url, "APUS_DATA": "/dev/null/data"])
            return try await EventInspector.open(Hotel.self, in: environment) { inspector, _ in
                await inspector.list(EventAPI.Selection()).entries.map(\.subscriber)
            }
        }
        let subscriber = try await Replica.start(Hotel.self, url, running: ["laundry"])
        try await eventually { try await subscriber["laundry"].journal() == ["ada"] }
        try await eventually { try await !deadLetters().isEmpty }
        try await subscriber.stop()
        #expect(try await deadLetters() == ["laundry"])
    }

    @Test func `replicas share settings and logouts, and take only the claims that have expired`() async throws {
        func startReception() async throws -> Replica {
            try await Replica.start(Hotel.self, url, running: ["reception"], with: ["APUS_INSTANCE": "1"])
        }
        let rooms = try await Replica.start(Hotel.self, url, running: ["rooms"])
        let (first, second) = (try await startReception(), try await startReception())
        let reception = first["reception"]
        try await #require(reception.config).set("price", to: 2.settingValue)
        try await eventually { Hotel.Reception.price.value(from: second["reception"].config?.value(for: "price")) == 2 }
        try await Revocations.publish(sessionID: "s", seconds: 600, to: reception.store, prefix: "revoked/")
        #expect(try await Revocations.isPublished("s", in: second["reception"].store, prefix: "revoked/"))

        // The claim stands for one that the first replica keeps renewing.
        try await first.stop()
        try await second["reception"].enqueueStay("living", claimedBy: reception.sagaOwner, until: .max - 1)
        try await second.stop()
        let third = try await startReception()
        try await third["reception"].enqueueStay("upgraded", claimedBy: "reception-1")
        try await eventually { try await rooms["rooms"].journal().contains("upgraded") }
        #expect(try await rooms["rooms"].journal() == ["upgraded"])

        let store = third["reception"].store
        var foreign = ServiceInstance(
            service: "rooms", id: "rooms-0", host: "127.0.0.1", port: try await freePorts(1)[0])
        foreign.metadata = [ServiceInstance.networkKey: "another host"]
        try await store.put(foreign.key, Bytes(JSONEncoder().encode(foreign)))
        try await eventually { third.log.withLock { $0.contains { $0.contains("set APUS_INTERNAL_HOST") } } }
        let callable = third.app.runtime.directory.instances(of: "rooms")
        #expect(!callable.contains(foreign))
        #expect(callable.allSatisfy { $0.metadata[ServiceInstance.networkKey] == ServiceInstance.localNetwork })
        for replica in [third, rooms] { try await replica.stop() }
    }

    @Test func `replicas that start together on an empty database share the partitions`() async throws {
        struct Lockers: Component {
            static let migrations = [SQLMigration("1", statements: ["CREATE TABLE lockers (guest TEXT PRIMARY KEY)"])]
            static let partitionKey: PartitionKey? = .user(tables: ["lockers": "guest"])

            static func build(_ app: ComponentContext) {}
        }
        struct Gym: App { static let components: [any Component.Type] = [Lockers.self] }

        let replicas = try await [url, url].mapConcurrently { try await Replica.start(Gym.self, $0) }
        func owners(seenBy replica: Replica) -> [Substring] {
            replica.app.runtime.directory.instances(of: "lockers").map { $0.id.dropLast("-p1".count) }
        }
        let data = replicas[0].app.runtime.settings.data
        try await Gym.layout.reshard(data, ReshardOptions.parse(["--to", "2"])) { _ in }
        try await eventually { Set(owners(seenBy: replicas[1])).count == 2 }
        try await replicas[0].stop()
        let survivor = Substring(replicas[1]["lockers"].instance.id)
        try await eventually { owners(seenBy: replicas[1]) == [survivor, survivor] }
        try await replicas[1].stop()
    }

    @Test func `a commit wakes the relay, and only one relay of an outbox runs at a time`() async throws {
        var layout = Hotel.layout
        // Nothing runs the poll.
        layout.poll = SharedPoll()
        var settings = try AppEnvironment(of: Hotel.name, ["DATABASE_URL": url]).data
        settings.maxConnections = 6
        let data = try await AppData(layout, settings: settings, opening: ["rooms"], logger: Logger(label: "test"))
        let database = data.databases[0]
        try await database.transaction { try $0.note("no event") }
        #expect(database.outboxCommits.count == 0)
        try await database.transaction { try $0.publish(Hotel.left, "ada") }
        try await Deadline.within(.seconds(60)) { await database.waitForOutbox(pollingAfter: .zero) }

        var passes = 0
        let start = ContinuousClock.now
        try await database.withRelayLock { try await database.withRelayLock { passes += 1 } }
        // On a starved machine, the lock may have expired.
        #expect(passes == 0 || start.duration(to: .now) > .seconds(4))
        try await eventually {
            try await database.withRelayLock { passes = 10 }
            return passes == 10
        }
        await data.close()
    }
}
