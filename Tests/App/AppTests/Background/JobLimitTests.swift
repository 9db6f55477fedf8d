import ApusTesting
import TestTiers
import Testing

struct JobLimitTests {
    typealias Sack = Mill.Sack

    @discardableResult
    private func deliver(_ delivery: Mill.Delivery, to app: TestApp) async throws -> [Bool] {
        let results = try await app.call(Mill.Grinder.deliver, delivery)
        try await app.advance(by: .zero)
        return results
    }

    private func starts(in app: TestApp) async throws -> [String] {
        try await app.database(of: Mill.Grinder.self).marks().filter { $0.hasPrefix("+") }.map {
            String($0.dropFirst())
        }
    }

    @Test(arguments: ["fair", "milling"])
    func `a tenant waits for only one run of another's backlog`(kind: String) async throws {
        try await Mill.test { app in
            try await deliver(.init(kind: kind, sacks: Sack.all(50, of: "a", seconds: 1)), to: app)
            try await deliver(.init(kind: kind, sacks: Sack.all(2, of: "b", seconds: 1)), to: app)
            try await app.advance(by: .seconds(4))
            #expect(try await starts(in: app) == ["a1", "b1", "a2", "b2", "a3"])
        }
    }

    @Test func `a flood of one kind does not delay another`() async throws {
        try await Mill.test { app in
            try await deliver(.init(kind: "plain", sacks: Sack.all(100, of: "a", seconds: 30)), to: app)
            try await deliver(.init(kind: "single", sacks: Sack.all(1, of: "b")), to: app)
            let started = try await starts(in: app)
            #expect(started.count == 65)
            #expect(started.last == "b1")
        }
    }

    @Test func `each tenant has its own limit, also for delayed jobs`() async throws {
        try await Mill.test { app in
            let sacks = Sack.all(5, of: "a", seconds: 10) + Sack.all(3, of: "b", seconds: 10)
            try await deliver(.init(kind: "shared", sacks: sacks, delaySeconds: 60), to: app)
            try await app.advance(by: .seconds(60))
            #expect(try await starts(in: app).sorted() == ["a1", "a2", "b1", "b2"])
            try await app.advance(by: .seconds(10))
            #expect(try await starts(in: app).count == 7)
        }
    }

    @Test(arguments: ["single", "milling"])
    func `a higher priority starts first`(kind: String) async throws {
        try await Mill.test { app in
            for (name, priority) in [("first", 0), ("low", -1), ("usual", 0), ("urgent", 9)] {
                try await deliver(.init(kind: kind, sacks: [Sack(name: name, seconds: 1)], priority: priority), to: app)
            }
            #expect(try await starts(in: app.settled()) == ["first", "urgent", "usual", "low"])
            await expectProblem(400) {
                try await deliver(.init(kind: kind, sacks: [Sack(name: "x")], priority: 10), to: app)
            }
        }
    }

    @Test func `a tenant that cannot be stored is rejected`() async throws {
        try await Mill.test { app in
            for tenant in [String(repeating: "x", count: 256), "a\0"] {
                await expectProblem(400) {
                    try await deliver(.init(kind: "fair", sacks: [Sack(name: "x", tenant: tenant)]), to: app)
                }
            }
        }
    }

    @Test func `a rate spreads the starts, also across a restart`() async throws {
        try await Mill.test { app in
            try await deliver(.init(kind: "paced", sacks: Sack.all(5, of: "a")), to: app)
            try await app.crash(Mill.Grinder.self)
            for (seconds, count) in [(4, 1), (1, 2), (5, 3), (10, 5)] {
                try await app.advance(by: .seconds(seconds))
                #expect(try await starts(in: app).count == count)
            }
        }
    }

    @Test func `a paused kind finishes its running job, and starts no other`() async throws {
        try await Mill.test { app in
            let database = try app.database(of: Mill.Grinder.self)
            try await deliver(.init(kind: "single", sacks: Sack.all(2, of: "a", seconds: 1)), to: app)
            try await database.transaction { try RunPause.set(true, kind: "single", in: $0) }
            try await deliver(.init(kind: "plain", sacks: Sack.all(1, of: "b")), to: app)
            try await app.advance(by: .seconds(60))
            #expect(try await database.marks() == ["+a1", "+b1", "-b1", "-a1"])
            try await database.transaction { try RunPause.set(false, kind: "single", in: $0) }
            #expect(try await starts(in: app.settled()).last == "a2")
        }
    }

    @Test func `a key keeps its first job until that has ended`() async throws {
        try await Mill.test { app in
            func keep(_ name: String) async throws -> [Bool] {
                let sacks = [Sack(name: name, seconds: 5)]
                return try await deliver(
                    .init(kind: "plain", sacks: sacks, key: "k", keeps: true, delaySeconds: 1), to: app)
            }
            #expect(try await keep("first") == [true])
            #expect(try await keep("while it waits") == [false])
            try await app.advance(by: .seconds(2))
            #expect(try await keep("while it runs") == [false])
            try await app.advance(by: .seconds(10))
            #expect(try await keep("after it") == [true])
            try await app.advance(by: .seconds(10))
            #expect(try await starts(in: app) == ["first", "after it"])
        }
    }

    @Test(arguments: [false, true])
    func `a running job finishes, and the successor under its key follows`(isOwn: Bool) async throws {
        try await Mill.test { app in
            try await deliver(
                .init(kind: "plain", sacks: [Sack(name: "a", seconds: 20, hasSuccessor: isOwn)], key: "k"), to: app)
            if !isOwn {
                try await deliver(
                    .init(kind: "plain", sacks: [Sack(name: "replaced"), Sack(name: "next")], key: "k"), to: app)
            }
            #expect(try await app.settled().database(of: Mill.Grinder.self).marks() == ["+a", "-a", "+next", "-next"])
        }
    }

    @Test func `a worker that does not know the kind can cancel a running job`() async throws {
        try await Mill.test { app in
            try await deliver(.init(kind: "plain", sacks: [Sack(name: "a", seconds: 30)], key: "k"), to: app)
            let other = try WorkflowWorker(database: app.database(of: Mill.Grinder.self), owner: "other")
            #expect(try await other.cancel("/mill/plain/k", reason: "by hand"))
            try await app.advance(by: .seconds(120))
            #expect(try await other.status(of: "/mill/plain/k")?.phase == .cancelled)
            #expect(try await starts(in: app) == ["a"])
        }
    }

    @Test func `a job that keeps losing its claim is parked`() async throws {
        try await Mill.test(logLevel: .critical) { app in
            try await deliver(.init(kind: "plain", sacks: [Sack(name: "a", seconds: 30)]), to: app)
            for _ in 1...10 {
                try await app.crash(Mill.Grinder.self)
                try await app.advance(by: .zero)
            }
            #expect(try await starts(in: app).count == 10)
            await expectAppError("10 attempts that lost their claims") { try await app.settled() }
            app.allowFailures(of: "plain")
        }
    }

    @Test func `limits that make no sense fail the start`() async throws {
        struct Faulty: App {
            static let components: [any Component.Type] = [Part.self]
        }
        struct Part: Component {
            static let migrations = BackgroundTables.migrations

            static func build(_ app: ComponentContext) {
                app.job(JobKind<Int>("a", maxConcurrentPerTenant: 1)) { _, _ in }
            }
        }
        await expectAppError("`maxConcurrentPerTenant` needs `tenant`") { try await Faulty.test { _ in } }
    }

    @Test(.tags(.prove)) func `limited jobs and successors all run under every single crash`() async throws {
        var options = ExplorationOptions(combinations: 0)
        (options.faults, options.workers) = ([.crashAfter], 1)
        try await Mill.explore(options) { app in
            let deliveries: [Mill.Delivery] = [
                .init(kind: "paced", sacks: Sack.all(2, of: "a")),
                .init(kind: "fair", sacks: [Sack(name: "b", tenant: "b", hasSuccessor: true)], key: "k", priority: 1),
            ]
            for delivery in deliveries {
                while (try? await app.call(Mill.Grinder.deliver, delivery)) == nil { try await app.settled() }
            }
        } check: { app throws in
            let marks: [String] = try await app.query(Mill.Grinder.self, "SELECT entry FROM marks").map {
                try $0.decode(at: 0)
            }
            #expect(Set(marks).isSuperset(of: ["-a1", "-a2", "-next"]))
        }
    }
}
