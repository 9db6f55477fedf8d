import SQLConformance
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusTesting

/// Concurrent work of one component, which shares its transactions.
struct AppBatchTests {
    struct Entry: Codable, UserKeyed {
        let number: Int
        var isRejected: Bool = false

        var userKey: String { "key\(number)" }
        var rejection: String { "No \(number)." }
    }

    struct Ledger: Journaling {
        static let post: StepMethod<Entry> = .init("Ledger.Post")
        static let postAll: StepMethod<Entry> = .init("Ledger.PostAll")
        static let add: RPCMethod<Entry, Int> = .init("Ledger.Add", .idempotent)
        static let open: RPCMethod<Entry, Bool> = .init("Ledger.Open", .idempotent)
        static let settle: RPCMethod<Entry, Bool> = .init("Ledger.Settle", .idempotent)
        static let posted: ApusApp.Event<Entry> = .init("posted")
        static let imported: ApusApp.Event<Entry> = .init("imported")
        static let subscriptions: [any AnyEvent] = [posted, imported]
        /// The numbers for which the body of `postAll` throws, and returns too few results.
        static let throwing: Int = 100
        static let miscounted: Int = 101

        static func build(_ app: ComponentContext) {
            app.serve(post) { entry, sql in
                try write(entry, sql)
            } undo: { _, _ in
            }
            app.serve(add) { (entry: Entry) -> Int in
                try await app.once("add", key: "\(entry.number)", for: entry) { sql -> Int in
                    try write(entry, sql)
                    return entry.number
                }
            }
            let opening = app.saga("open", of: Entry.self, steps: [SagaStep<Entry>.transaction("none") { _, _ in }])
            app.serve(Self.open) { (entry: Entry) -> Bool in
                try await opening.start(id: "\(entry.number)", entry) { try write(entry, $0) }
            }
            app.on(posted) { entry, sql in try write(entry, sql) }
            declareSettling(in: app)
            declareArrayBodies(in: app)
        }

        private static func write(_ entry: Entry, _ sql: any SQLConnection) throws {
            try sql.note("\(entry.number) \(Caller.current.subject ?? "-") \(KeyScope.key ?? "-")")
            if entry.isRejected { throw Problem.conflict(entry.rejection) }
        }

        private static func declareSettling(in app: ComponentContext) {
            let debit = SagaStep<Entry>.transaction("debit") { entry, sql in
                try sql.note("debit \(entry.number)")
            } undo: { entry, sql in
                try sql.note("refund \(entry.number)")
            }
            let credit = SagaStep<Entry>.transaction("credit") { entry, sql in
                try sql.note("credit \(entry.number)")
                if entry.isRejected { throw SagaAbort(entry.rejection) }
            } undo: { entry, sql in
                try sql.note("revoke \(entry.number)")
            }
            let saga = app.saga("settle", of: Entry.self, steps: [debit, credit])
            app.serve(settle) { (entry: Entry) -> Bool in try await saga.start(id: "\(entry.number)", entry) }
        }

        private static func declareArrayBodies(in app: ComponentContext) {
            app.serve(each: postAll) { (entries: [Entry], sql: any SQLConnection) -> [Problem?] in
                try note("post", entries.filter { !$0.isRejected }, sql)
                if entries.contains(where: { $0.number == throwing }) { throw Problem.conflict("It throws.") }
                if entries.contains(where: { $0.number == miscounted }) { return [] }
                return entries.map { $0.isRejected ? Problem.conflict($0.rejection) : nil }
            } undo: { entries, sql in
                try note("undo", entries, sql)
            }
            app.on(each: imported) { entries, sql in
                try note("import", entries, sql)
                if let entry = entries.first(where: { $0.isRejected }) { throw Problem.conflict(entry.rejection) }
            }
        }

        private static func note(_ verb: String, _ entries: [Entry], _ sql: any SQLConnection) throws {
            for entry in entries { try sql.note("\(verb) \(entry.number) of \(entries.count)") }
        }
    }

    struct KeyedLedger: Journaling {
        static let name: String = Ledger.name
        static let subscriptions: [any AnyEvent] = Ledger.subscriptions
        static let partitionKey: PartitionKey? = .user(tables: [:], local: ["journal"])

        static func build(_ app: ComponentContext) { Ledger.build(app) }
    }

    struct Office: App {
        static let components: [any Component.Type] = [Ledger.self]
    }

    struct KeyedOffice: App {
        static let components: [any Component.Type] = [KeyedLedger.self]
    }

    /// The handlers of the running ledger. A request of `TestApp` would begin in another task, and so at an unknown time.
    struct Handlers: Sendable {
        let context: ComponentContext

        func call<Output>(_ method: RPCMethod<Entry, Output>, _ entry: Entry) async throws -> Output {
            try await RPCService.merged(context.parts.methods)[0].call(method, entry)
        }

        func send(_ operation: SagaOperation, of step: StepMethod<Entry>, _ entry: Entry) async throws {
            let branch = BranchCall(operation, transactionID: "saga \(entry.number)", branch: "post")
            let service: RPCService = RPCService.merged(context.parts.methods)[0]
            _ = try await service.call(step.method, .init(branch: branch, input: entry))
        }

        func deliver(_ event: ApusApp.Event<Entry>, _ entry: Entry) async throws {
            let found: EventHandler? = context.parts.handlers.first { $0.subscription.topic.name == event.topic }
            let handler: EventHandler = try #require(found)
            try await handler.handle(Message(id: "\(entry.number)", body: JSONCoding.encode(entry)))
        }

        /// Makes the calls wait together, each with a caller of its own, and returns "ok" or the error of each.
        func together(_ entries: [Entry], _ call: @escaping @Sendable (Entry) async throws -> Void) async throws
            -> [String]
        {
            let results = try await SQLConformance.gathered(entries, on: context.database) { (entry: Entry) -> String in
                do {
                    try await Caller.$current.withValue(Caller(user: "user\(entry.number)")) { try await call(entry) }
                    return "ok"
                } catch {
                    return (error as? Problem)?.detail ?? "\(error)"
                }
            }
            return try results.map { try $0.get() }
        }
    }

    enum Work: CaseIterable {
        case step, once, start, event

        func markerTable(isKeyed: Bool) -> String {
            switch self {
            case .step: "apus_barrier"
            case .once: "apus_requests"
            case .start: "apus_saga_ids"
            case .event: isKeyed ? "apus_keyed_inbox" : "apus_inbox"
            }
        }

        func perform(_ entry: Entry, by handlers: Handlers) async throws {
            switch self {
            case .step: try await handlers.send(.action, of: Ledger.post, entry)
            case .event: try await handlers.deliver(Ledger.posted, entry)
            case .start: _ = try await handlers.call(Ledger.open, entry)
            case .once:
                let output: Int = try await handlers.call(Ledger.add, entry)
                #expect(output == entry.number)
            }
        }
    }

    private let accepted: [Entry] = (0..<8).map { Entry(number: $0) }
    private let halfRejected: [Entry] = (0..<8).map { Entry(number: $0, isRejected: $0 % 2 == 1) }
    private let halfResults: [String] = ["ok", "No 1.", "ok", "No 3.", "ok", "No 5.", "ok", "No 7."]
    private let allOK: [String] = Array(repeating: "ok", count: 8)
    private let even: [Int] = [0, 2, 4, 6]
    private let odd: [Int] = [1, 3, 5, 7]

    private func withLedger(on engine: String, isKeyed: Bool, _ body: (TestApp, Handlers) async throws -> Void)
        async throws
    {
        let office: any App.Type = isKeyed ? KeyedOffice.self : Office.self
        try await office.test(on: engine) { app in
            let context: ComponentContext = try app.harness.process(of: Ledger.name).context
            try await body(app, Handlers(context: context))
        }
    }

    private func expectJournal(_ expected: [String], in app: TestApp, at location: SourceLocation = #_sourceLocation)
        async throws
    {
        let journal: [String] = try await app.takeJournal(of: Ledger.self)
        #expect(journal == expected.sorted(), sourceLocation: location)
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), [false, true])
    func `a rejection affects only its own caller, and each body sees its own caller and key`(
        engine: String, isKeyed: Bool
    ) async throws {
        func lines(_ numbers: [Int]) -> [String] {
            numbers.map { (number: Int) -> String in
                let key: String = isKeyed ? "key\(number)" : "-"
                return "\(number) user\(number) \(key)"
            }
        }
        try await withLedger(on: engine, isKeyed: isKeyed) { app, handlers in
            for work in Work.allCases {
                let results = try await handlers.together(halfRejected) { try await work.perform($0, by: handlers) }
                #expect(results == halfResults, "\(work)")
                try await expectJournal(lines(even), in: app)

                let table: String = work.markerTable(isKeyed: isKeyed)
                let markers: [SQLRow] = try await app.database(of: Ledger.self).query("SELECT * FROM \(raw: table)")
                #expect(markers.count == even.count, "\(work)")
                if isKeyed {
                    let keys: [String] = try markers.map { try $0.decode("partition_key", as: String.self) }
                    #expect(keys.sorted() == ["key0", "key2", "key4", "key6"], "\(work)")
                }

                // The rejected work is still due, and a duplicate in the same batch has no second effect.
                let again = try await handlers.together(accepted + accepted) {
                    try await work.perform($0, by: handlers)
                }
                #expect(again == allOK + allOK, "\(work)")
                try await expectJournal(lines(odd), in: app)
            }
            let phases = try await app.settled().sagas(of: Ledger.self).map(\.phase)
            #expect(phases.count == accepted.count && phases.allSatisfy { $0 == .succeeded })
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), [false, true])
    func `a rejected transaction step compensates only its own saga`(engine: String, isKeyed: Bool) async throws {
        try await withLedger(on: engine, isKeyed: isKeyed) { app, handlers in
            let results = try await handlers.together(halfRejected) { _ = try await handlers.call(Ledger.settle, $0) }
            #expect(results == allOK)
            let sagas: [SagaStatus] = try await app.settled().sagas(of: Ledger.self)
            let reasons: [String] = sagas.compactMap { SagaOutcome(id: $0.id, $0).reason }
            #expect(reasons.sorted() == ["No 1.", "No 3.", "No 5.", "No 7."])
            let settled: [String] = even.flatMap { ["debit \($0)", "credit \($0)"] }
            let refunded: [String] = odd.flatMap { ["debit \($0)", "refund \($0)"] }
            try await expectJournal(settled + refunded, in: app)
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), [false, true])
    func `the array body of a step gets all calls that are due, and rejects each on its own`(
        engine: String, isKeyed: Bool
    ) async throws {
        try await withLedger(on: engine, isKeyed: isKeyed) { app, handlers in
            func send(_ operation: SagaOperation, _ entries: [Entry]) async throws -> [String] {
                try await handlers.together(entries) { try await handlers.send(operation, of: Ledger.postAll, $0) }
            }
            let posts: [String] = try await send(.action, halfRejected)
            #expect(posts == halfResults)
            try await expectJournal(even.map { "post \($0) of 4" }, in: app)

            let undos: [String] = try await send(.compensation, halfRejected)
            #expect(undos == allOK)
            try await expectJournal(even.map { "undo \($0) of 4" }, in: app)

            let lone: [String] = try await send(.action, [Entry(number: 9, isRejected: true)])
            #expect(lone == ["No 9."])

            let numbers: [Int] = [10, Ledger.throwing, 11, Ledger.miscounted]
            let results: [String] = try await send(.action, numbers.map { Entry(number: $0) })
            #expect(Array(results.prefix(3)) == ["ok", "It throws.", "ok"])
            #expect(results[3].contains("returned 0 results for 1 inputs"), "\(results[3])")
            try await expectJournal(["post 10 of 1", "post 11 of 1"], in: app)
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), [false, true])
    func `the array body of an event gets all new events, and each alone after it throws`(engine: String, isKeyed: Bool)
        async throws
    {
        try await withLedger(on: engine, isKeyed: isKeyed) { app, handlers in
            let first = try await handlers.together(halfRejected) { try await handlers.deliver(Ledger.imported, $0) }
            #expect(first == halfResults)
            try await expectJournal(even.map { "import \($0) of 1" }, in: app)

            let second = try await handlers.together(accepted) { try await handlers.deliver(Ledger.imported, $0) }
            #expect(second == allOK)
            try await expectJournal(odd.map { "import \($0) of 4" }, in: app)

            try await app.crash(Ledger.self)
            let repetition = Message(id: "1", body: try JSONCoding.encode(Entry(number: 1)))
            app.harness.broker.publish([repetition], to: Ledger.imported.topic)
            try app.publish(Ledger.imported, Entry(number: 8))
            try await expectJournal(["import 8 of 1"], in: app.settled())
        }
    }
}
