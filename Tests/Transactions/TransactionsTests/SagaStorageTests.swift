import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation
import TestSupport
import Testing

@testable import ApusTransactions

/// The stored data, and who may read it.
@Suite struct SagaStorageTests {
    @Test func aSagaExistsIfAndOnlyIfItsTransactionIsCommitted() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let saga = bench.world.saga()
        coordinator.register(saga)
        await #expect(throws: Broken.self) {
            try await bench.database.transaction { connection in
                try coordinator.enqueue(saga, id: "s1", state: Trip(), in: connection)
                throw Broken()
            }
        }
        #expect(try await coordinator.status(of: "s1") == nil)
        try await coordinator.start(saga, id: "s1", state: Trip())
        let error = await #expect(throws: SQLError.self) { try await coordinator.start(saga, id: "s1", state: Trip()) }
        #expect(error?.code == .uniqueViolation)
    }

    @Test func aChangedDefinitionIsShownAsStuckAndContinuesWhenItIsBack() async throws {
        let bench = try await Bench()
        try await bench.coordinator().start(bench.world.saga(["a", "b"]), id: "s1", state: Trip())
        let changed = bench.coordinator()
        changed.register(bench.world.saga(["a", "renamed"]))
        try await whileRunning(changed) {
            try await bench.waitUntilStuck("s1", at: changed)
        }
        #expect(try await changed.status(of: "s1")?.error == "the saga trip no longer has the step b")
        #expect(bench.world.calls.isEmpty)
        let back = bench.coordinator()
        back.register(bench.world.saga(["a", "b", "added"]))
        try await whileRunning(back) {
            try await eventually { try await back.status(of: "s1")?.phase == .succeeded }
        }
        #expect(bench.world.names == ["+a", "+b"], "a saga keeps the steps it began with")
    }

    @Test func aStuckCompensationKeepsItsCauseWhenARestartResumesIt() async throws {
        let bench = try await Bench()
        let (first, second) = (bench.coordinator(), bench.coordinator())
        for coordinator in [first, second] { coordinator.register(bench.world.saga()) }
        bench.world.fail("c", with: SagaAbort("declined"))
        bench.world.fail("-b", with: Broken())
        try await whileRunning(first) {
            try await first.start(bench.world.saga(), id: "s1", state: Trip())
            try await eventually { bench.world.names.contains("-b") }
            try await bench.pass(.zero, whenIdle: first)
        }
        try await bench.database.execute(
            "UPDATE apus_sagas SET stuck_phase = phase, phase = 'stuck', error = 'the state cannot be decoded'")
        bench.clock.advance(by: .seconds(60))
        try await whileRunning(second) {
            try await eventually { try await second.status(of: "s1")?.phase == .compensated }
        }
        #expect(try await second.status(of: "s1")?.error == "c: declined")
    }

    @Test func aStateThatDoesNotDecodeIsStuck() async throws {
        struct Other: Codable { let number: Int }
        let bench = try await Bench()
        try await bench.coordinator().start(
            Saga<Other>("trip", steps: [SagaStep("a") { _, _ in }]), id: "s1", state: Other(number: 1))
        let coordinator = bench.coordinator()
        coordinator.register(bench.world.saga(["a"]))
        try await whileRunning(coordinator) {
            try await bench.waitUntilStuck("s1", at: coordinator)
        }
        #expect(try await coordinator.status(of: "s1")?.error?.contains("cannot decode") == true)
    }

    @Test func aSagaThatNoCoordinatorKnowsIsShownAsStuckAndLeftAlone() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        try await coordinator.start(bench.world.saga(), id: "s1", state: Trip())
        #expect(try await coordinator.status(of: "s1")?.phase == .running)
        bench.clock.advance(by: .seconds(30))
        let status = try #require(try await coordinator.recent(limit: 10).first)
        #expect(status.phase == .stuck && status.error == "no saga trip is registered")
        #expect(try await coordinator.countStuck() == 1)
    }

    @Test func aDamagedRowDoesNotKeepTheOthersWaiting() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let saga = bench.world.saga()
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s1", state: Trip())
        _ = try await bench.database.transaction { try $0.execute("UPDATE apus_sagas SET steps = 'rubbish'") }
        try await whileRunning(coordinator) {
            try await coordinator.start(saga, id: "s2", state: Trip())
            try await eventually { try await coordinator.status(of: "s2")?.phase == .succeeded }
        }
        let damaged = try #require(try await coordinator.recent(limit: 10).first { $0.id == "s1" })
        #expect(damaged.phase == .stuck && damaged.error?.contains("cannot decode") == true)
    }

    @Test func aLateSaveNeitherShortensAClaimNorWritesUnderAnOlderToken() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let saga = bench.world.saga(["a"])
        coordinator.register(saga)
        try await coordinator.start(saga, id: "s1", state: Trip())
        let store = coordinator.store
        let token = try #require(try await coordinator.claimDue().first).token
        let record = try await coordinator.record(of: "s1")
        let expiry = try await bench.database.expiry(of: "s1")
        #expect(try await store.write(.init(record, token: token, claim: .kept, in: store)))
        #expect(try await bench.database.expiry(of: "s1") == expiry)
        #expect(try await !store.write(.init(record, token: token - 1, claim: .kept, in: store)))
    }

    @Test func `a claim whose response was lost is released, although the lease is kept for others`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        for id in ["known", "lost"] { try await coordinator.start(bench.world.saga(), id: id, state: Trip()) }
        let lost = try #require(try await coordinator.claimDue().first { $0.id == "lost" })
        coordinator.queue.state.withLock { $0.remove(lost) }
        #expect(try await coordinator.claimDue().isEmpty)
        coordinator.queue.doubt()
        #expect(try await coordinator.claimDue().map(\.id) == ["lost"])
    }

    @Test func `a claim continues where the last one ended, and a backlog hides an earlier saga only briefly`()
        async throws
    {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.maxConcurrent = 1 }
        let now = bench.now
        func add(_ id: String, due: Int64) async throws {
            try await bench.coordinator("other").start(bench.world.saga(), id: id, state: Trip())
            try await bench.database.execute("UPDATE apus_sagas SET due_at_ms = \(due) WHERE id = \(id)")
        }
        func claim() async throws -> [String] {
            let claims = try await coordinator.claimDue()
            for claim in claims { coordinator.queue.state.withLock { $0.remove(claim) } }
            return claims.map(\.id)
        }
        for (number, id) in ["first", "second", "third"].enumerated() {
            try await add(id, due: now - 100 + Int64(number))
        }
        #expect(try await claim() == ["first"])
        try await add("late", due: now - 30_000)
        #expect(try await claim() == ["second"])
        bench.clock.advance(by: .milliseconds(LaneRotation.resetMilliseconds))
        #expect(try await claim() == ["late"])
    }

    @Test func endedSagasAreDeletedAfterTheRetentionAndOthersAreNot() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator {
            $0.retention = .seconds(3_600)
            $0.purgeBatch = 2
        }
        let saga = bench.world.saga(["a"])
        coordinator.register(saga)
        try await whileRunning(coordinator) {
            for id in 0..<5 { try await coordinator.start(saga, id: "s\(id)", state: Trip()) }
            try await eventually { try await coordinator.recent(limit: 10).allSatisfy { $0.phase == .succeeded } }
        }
        bench.world.fail("a", with: Broken())
        try await coordinator.start(
            Saga<Trip>("unknown", steps: [SagaStep("x") { _, _ in }]), id: "open", state: Trip())
        bench.clock.advance(by: .seconds(3_601))
        try await whileRunning(coordinator) {
            try await eventually { try await coordinator.recent(limit: 10).map(\.id) == ["open"] }
        }
    }
}
