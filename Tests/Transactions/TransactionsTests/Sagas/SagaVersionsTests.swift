import ApusPrimitives
import ApusResilience
import ApusSQL
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusTransactions

/// Two versions of a program on one database.
struct SagaVersionsTests {
    private enum Seat: String, Codable { case aisle }

    private func phases(_ database: any SQLDatabase) async throws -> [String] {
        try await database.query("SELECT DISTINCT phase FROM apus_sagas ORDER BY phase").map { try $0.decode("phase") }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `sagas that a process cannot run wait for one that can, and hold up no others`(engine: Engine) async throws {
        let bench = try await Bench()
        let database = try await engine.open()
        let old = ["old-1", "old-2"].map { bench.coordinator($0, on: database) { $0.maxConcurrent = 2 } }
        let new = bench.coordinator("new", on: database)
        let seats = Saga<String>("seat", steps: [SagaStep("a") { _, _ in }])
        let lists = [["a", "b", "c"], ["a", "c", "b"], ["c", "b"]]
        for index in 0..<6 { try await new.start(bench.world.saga(lists[index % 3]), id: "n\(index)", state: Trip()) }
        try await new.start(seats, id: "window", state: "window")
        bench.clock.advance(by: .milliseconds(1))
        for coordinator in old {
            coordinator.register(bench.world.saga(["a", "b"]))
            coordinator.register(Saga<Seat>("seat", steps: [SagaStep("a") { _, _ in }]))
            try await coordinator.start(bench.world.saga(["a", "b"]), id: coordinator.owner, state: Trip())
            try await whileRunning(coordinator) {
                try await eventually { try await coordinator.status(of: coordinator.owner)?.phase == .succeeded }
                try await bench.pass(.milliseconds(1), whenIdle: coordinator)
            }
        }
        let left = try await old[0].recent(limit: 20).filter { !$0.phase.isFinal }
        #expect(left.count == 7 && bench.world.calls.count == 4)
        #expect(left.allSatisfy { $0.phase == .running && $0.fencingToken == 0 && $0.steps[0].attempts == 0 })
        #expect(try await old[0].countStuck() == 0)

        bench.clock.advance(by: .seconds(30))
        let status = try await new.status(of: "n0")
        #expect(status?.phase == .stuck && status?.error == "the saga trip no longer has the step c")
        #expect(try await old[0].countStuck() == 7)

        new.register(bench.world.saga())
        new.register(seats)
        try await whileRunning(new) { try await eventually { try await phases(database) == ["succeeded"] } }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a start resumes what release 0.2.0 has marked as stuck, if it can`(engine: Engine) async throws {
        let bench = try await Bench()
        let database = try await engine.open()
        let new = bench.coordinator(on: database)
        new.register(bench.world.saga())
        try await database.transaction { connection in
            for (id, step, error) in [
                ("known", "c", "the saga trip no longer has the step c"),
                ("unknown", "d", "the saga trip no longer has the step d"),
            ] {
                try new.enqueue(bench.world.saga([step]), id: id, state: Trip(), in: connection)
                try connection.execute(
                    """
                    UPDATE apus_sagas SET phase = 'stuck', stuck_phase = 'running', error = \(error), is_ready = 0,
                        due_at_ms = \(Int64.max)
                    WHERE id = \(id)
                    """)
            }
        }
        try await whileRunning(new) {
            try await eventually { try await new.status(of: "known")?.phase == .succeeded }
            try await eventually {
                try await database.query("SELECT 1 FROM apus_sagas WHERE skipped_by IS NOT NULL").count == 1
            }
        }
        bench.clock.advance(by: .seconds(30))
        #expect(try await new.status(of: "unknown")?.phase == .stuck)
    }

    @Test func `a compensation needs only the steps that it undoes`() async throws {
        let bench = try await Bench()
        let new = bench.coordinator("new")
        new.register(bench.world.saga())
        bench.world.fail("c", with: SagaAbort("full"), Broken())
        bench.world.fail("-b", with: Broken())
        try await whileRunning(new) {
            try await new.start(bench.world.saga(), id: "aborted", state: Trip())
            try await eventually { try await new.status(of: "aborted")?.steps[1].retryAt != nil }
            try await new.start(bench.world.saga(), id: "uncertain", state: Trip())
            try await eventually { try await new.status(of: "uncertain")?.steps[2].retryAt != nil }
        }
        try await new.perform(
            RunRequest(
                requestID: "1", run: RunReference(type: .saga, id: "uncertain"), action: RunAction(.cancel),
                payload: "", by: "Ada", reason: "test"))
        bench.clock.advance(by: .seconds(2))
        let old = bench.coordinator("old")
        old.register(bench.world.saga(["a", "b"]))
        try await whileRunning(old) {
            try await eventually { try await old.status(of: "aborted")?.phase == .compensated }
        }
        #expect(try await old.status(of: "uncertain")?.phase == .compensating)
        try await whileRunning(new) { try await eventually { try await phases(bench.database) == ["compensated"] } }
        #expect(try await new.status(of: "uncertain")?.error == "c: cancelled by an operator")
    }

    @Test func `a process that shuts down finishes its sagas, also those that queue or retry soon`() async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator { $0.maxConcurrent = 1 }
        let first = SagaStep<Trip>("first") { _, _ in try await eventually { coordinator.queue.finishingEnd != nil } }
        let saga = Saga("trip", steps: [first] + bench.world.saga().steps)
        coordinator.register(saga)
        bench.world.fail("c", with: Broken())
        let group = ServiceGroup(services: [coordinator], logger: coordinator.logger)
        async let ended: Void = group.run()
        for id in ["running", "queued"] { try await coordinator.start(saga, id: id, state: Trip()) }
        try await eventually { coordinator.queue.claims.count > 0 }
        await group.triggerGracefulShutdown()
        try await eventually {
            bench.world.calls.count == 6 && coordinator.queue.claims.isEmpty
        }
        try await bench.pass(.seconds(2), whenIdle: coordinator)
        coordinator.wake()
        try await ended
        #expect(try await phases(bench.database) == ["succeeded"])
    }

    @Test func `a version cancels the sagas of another only if it can undo them`() async throws {
        let bench = try await Bench()
        let old = bench.coordinator()
        old.register(bench.world.saga(["a"]))
        func cancel(_ id: String) async throws {
            var request = RunRequest(
                requestID: "1", run: RunReference(type: .saga, id: id), action: RunAction(.cancel), payload: "",
                by: "Ada", reason: "rollback")
            request.requiredStatus = .parked
            try await old.perform(request)
        }
        for (id, done) in [("pending", 1), ("done", 2)] {
            try await old.start(bench.world.saga(), id: id, state: Trip())
            var steps = bench.world.saga().records
            for index in 0..<done { steps[index].phase = .succeeded }
            try await bench.database.execute("UPDATE apus_sagas SET steps = \(steps.json()) WHERE id = \(id)")
        }
        try await old.start(Saga<Int>("other", steps: [SagaStep("x") { _, _ in }]), id: "other", state: 0)
        await #expect(throws: SagaError.self) { try await cancel("pending") }
        try await whileRunning(old) {
            try await bench.waitUntilStuck("pending", at: old)
            for id in ["pending", "other"] {
                try await cancel(id)
                try await eventually { try await old.status(of: id)?.phase == .compensated }
            }
            let error = await #expect(throws: SagaError.self) { try await cancel("done") }
            #expect(error?.message.contains("lacks the step b") == true)
        }
        #expect(bench.world.names == ["-a"])
    }

    @Test func `a mark forgets the oldest process at its bound`() {
        var mark: String?
        for number in 0...SkipMark.maxProcesses { mark = SkipMark.adding("\(number)", to: mark) }
        #expect(mark == (1...SkipMark.maxProcesses).map(String.init).joined(separator: ","))
    }

    @Test func `a member under a former name does not undo a change`() {
        struct Renamed: Codable {
            enum Keys: CodingKey { case new, old }
            var new: Int?

            init(from decoder: any Decoder) throws {
                let members = try decoder.container(keyedBy: Keys.self)
                new =
                    try members.decodeIfPresent(Int.self, forKey: .new)
                    ?? members.decodeIfPresent(Int.self, forKey: .old)
            }
        }
        let texts = [#"{"old":1}"#, #"{"new":1}"#, "{}"].map { Array($0.utf8) }
        #expect(SagaState.preserving(texts[0], before: texts[1], after: texts[2], as: Renamed.self) == texts[2])
    }

    @Test func `a member under a former name does not undo a change that only reorders digits`() {
        struct Renamed: Codable {
            enum Keys: CodingKey { case new, old }
            var new: Int

            init(from decoder: any Decoder) throws {
                let members = try decoder.container(keyedBy: Keys.self)
                new = try members.decodeIfPresent(Int.self, forKey: .old) ?? members.decode(Int.self, forKey: .new)
            }
        }
        let texts = [#"{"old":12}"#, #"{"new":12}"#, #"{"new":21}"#].map { Array($0.utf8) }
        #expect(SagaState.preserving(texts[0], before: texts[1], after: texts[2], as: Renamed.self) == texts[2])
    }

    @Test func `a member under a former name does not undo a change that only reorders an array`() {
        struct Renamed: Codable, Equatable {
            enum Keys: CodingKey { case new, old }
            var new: [Int]

            init(from decoder: any Decoder) throws {
                let members = try decoder.container(keyedBy: Keys.self)
                new = try members.decodeIfPresent([Int].self, forKey: .old) ?? members.decode([Int].self, forKey: .new)
            }
        }
        let texts = [#"{"old":[1,2]}"#, #"{"new":[1,2]}"#, #"{"new":[2,1]}"#].map { Array($0.utf8) }
        #expect(SagaState.preserving(texts[0], before: texts[1], after: texts[2], as: Renamed.self) == texts[2])
    }

    @Test func `an unknown member survives a change of a state that holds sets`() {
        struct Tagged: Codable {
            var tags: Set<Set<Int>>
            var count: Int
        }
        struct ComparedByValue: Codable, Equatable {
            var tags: Set<Set<Int>>
            var count: Int
        }
        final class ComparedByIdentity: Codable, Equatable {
            var tags: Set<Set<Int>>
            var count: Int

            static func == (left: ComparedByIdentity, right: ComparedByIdentity) -> Bool { left === right }
        }
        let tags = (0..<20).map { [$0, $0 + 100, $0 + 200] }
        let texts = [
            #"{"count":1,"later":true,"tags":\#(tags)}"#, #"{"count":1,"tags":\#(tags)}"#,
            #"{"count":2,"tags":\#(tags)}"#,
        ]
        .map { Array($0.filter { $0 != " " }.utf8) }
        let types: [any Codable.Type] = [Tagged.self, ComparedByValue.self, ComparedByIdentity.self]
        for type in types {
            let result = SagaState.preserving(texts[0], before: texts[1], after: texts[2], as: type)
            #expect(String(decoding: result, as: UTF8.self).hasPrefix(#"{"count":2,"later":true,"#), "\(type)")
        }
    }

    private struct Booking: Codable {
        struct Guest: Codable { var name: String }

        var guest: Guest
        var coupon: String?
        var rooms: [String: Guest]
        var party: [Guest]
        var waiting: [Guest]
        var price: Double
    }

    @Test(arguments: [false, true])
    func `members of the state that a process does not know survive its steps`(isParallel: Bool) async throws {
        let bench = try await Bench()
        let coordinator = bench.coordinator()
        let change = SagaStep<Booking>("change") { state, _ in
            state.guest.name = "B"
            state.coupon = nil
            state.rooms["1"] = nil
            state.waiting.removeFirst()
        } compensation: { state, _ in
            state.rooms["2"]?.name = "free"
        }
        let wait = SagaStep<Booking>.sleep("wait", for: .zero)
        let fail = SagaStep<Booking>("fail") { _, _ in throw SagaAbort("no") }
        let saga = Saga("book", stages: isParallel ? [[change, wait], [fail]] : [[change], [wait], [fail]])
        coordinator.register(saga)
        try await coordinator.start(
            saga, id: "s", state: Booking(guest: .init(name: ""), rooms: [:], party: [], waiting: [], price: 0))
        let stored = """
            {"big":123456789012345678901234567890,"coupon":"X","guest":{"age":1,"name":"A"},\
            "party":[{"age":2,"name":"C"}],"price":0.10000000000000000001,\
            "rooms":{"1":{"age":3,"name":"D"},"2":{"age":4,"name":"E"}},\
            "waiting":[{"age":5,"name":"F"},{"age":6,"name":"G"}]}
            """
        try await bench.database.execute("UPDATE apus_sagas SET state = \(stored)")
        try await whileRunning(coordinator) {
            try await eventually { try await phases(bench.database) == ["compensated"] }
        }
        let expected = """
            {"big":123456789012345678901234567890,"guest":{"age":1,"name":"B"},\
            "party":[{"age":2,"name":"C"}],"price":0.10000000000000000001,\
            "rooms":{"2":{"age":4,"name":"free"}},"waiting":[{"age":6,"name":"G"}]}
            """
        #expect(try await bench.database.query("SELECT state FROM apus_sagas")[0].values == [.text(expected)])
    }

    @Test func `a step that would erase unknown members of an element leaves the saga to a version that knows them`()
        async throws
    {
        struct Old: Codable { var name: String }
        struct New: Codable {
            var name: String
            var age: Int?
        }
        let bench = try await Bench()
        let (old, new) = (bench.coordinator("old"), bench.coordinator("new"))
        let saga = Saga<[New]>("book", steps: [SagaStep("rename") { guests, _ in guests[0].name = "B" }])
        old.register(Saga<[Old]>("book", steps: [SagaStep("rename") { guests, _ in guests[0].name = "B" }]))
        new.register(saga)
        try await new.start(saga, id: "known", state: [New(name: "A"), New(name: "C", age: 2)])
        try await new.start(saga, id: "unknown", state: [New(name: "A", age: 1)])
        try await whileRunning(old) { try await eventually { try await !phases(bench.database).contains("running") } }
        #expect(try await old.status(of: "known")?.phase == .succeeded)
        #expect(try await old.status(of: "unknown")?.phase == .stuck)

        try await whileRunning(new) { try await eventually { try await phases(bench.database) == ["succeeded"] } }
        let states = try await bench.database.query("SELECT state FROM apus_sagas ORDER BY id").flatMap(\.values)
        #expect(states == [.text(#"[{"name":"B"},{"age":2,"name":"C"}]"#), .text(#"[{"age":1,"name":"B"}]"#)])
    }
}
