import ApusCoordination
import ApusHosting
import ApusMessaging
import ApusOTLP
import ApusObservability
import ApusPostgres
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSQL
import ApusTransactions
import Foundation
import Hummingbird
import Logging
import TestSupport
import TestTiers
import Testing
import Tracing

extension RecordingTests {
    struct SpanTests {
        private struct Broken: Error {}
        private static let all = TraceSampling(share: 1, slowAfter: nil)

        @Test func `a share of the traces is kept whole, and nothing of the others`() async throws {
            let batch = try await recorded(TraceSampling(share: 0.1, slowAfter: nil)) {
                for _ in 0..<4000 { withSpan("outer") { _ in withSpan("inner") { _ in } } }
            }
            let traces = Dictionary(grouping: batch.spans, by: \.traceID)
            // Six standard deviations.
            #expect((286...514).contains(traces.count))
            #expect(traces.values.allSatisfy { $0.count == 2 && $0[0].parentSpanID == $0[1].spanID && $0[0].isSampled })
            #expect(!TraceContext.root().isSampled && !TelemetryRecorder.isOn)
        }

        @Test func `failed or slow spans of unsampled traces are kept alone, and marked`() async throws {
            let batch = try await recorded(TraceSampling(share: 0, slowAfter: .seconds(600))) {
                withSpan("fine") { _ in
                    _ = try? withSpan("failed") { _ in throw Broken() }
                    let earlier = DefaultTracerClock.Timestamp(
                        nanosecondsSinceEpoch: DefaultTracerClock.now.nanosecondsSinceEpoch - 601_000_000_000)
                    startSpan("slow", at: earlier).end()
                }
            }
            #expect(batch.spans.map(\.name) == ["failed", "slow"] && batch.spans.allSatisfy { !$0.isSampled })
            #expect(batch.spans.map(\.error) == ["Broken()", nil])
        }

        @Test func `a cancelled span has failed only if its deadline passed, and a URL loses its query`() async throws {
            let batch = try await recorded(TraceSampling(share: 0, slowAfter: nil)) {
                _ = try? withSpan("cancelled") { _ in throw CancellationError() }
                try? await Deadline(after: .milliseconds(300), from: TimeSource.continuous.now()).run {
                    try await withSpan("late") { span in
                        span.attributes["url.full"] = "http://127.0.0.1/a?key=secret"
                        try await eventually { false }
                    }
                }
            }
            #expect(batch.spans.map(\.name) == ["late"])
            #expect(batch.spans.first?.attributes == [.init("url.full", "http://127.0.0.1/a")])
        }

        @Test func `a span cannot grow with its input`() async throws {
            let long = String(repeating: "🐦", count: 100_000)
            let batch = try await recorded(Self.all) {
                withSpan(long) { span in
                    for index in 0..<300 {
                        span.attributes["\(index)"] = long
                        span.addEvent(SpanEvent(name: long))
                    }
                }
            }
            #expect(batch.spans.count == 1 && batch.otlp(.traces).count < 320_000)
        }

        @Test func `a link names the other span`() async throws {
            let batch = try await recorded(Self.all) {
                let other = withSpan("first") { $0.context }
                withSpan("second") { $0.addLink(SpanLink(context: other, attributes: [:])) }
            }
            try #require(batch.spans.count == 2)
            #expect(
                batch.spans[1].links == [
                    SpanRecord.Link(traceID: batch.spans[0].traceID, spanID: batch.spans[0].spanID)
                ])
        }

        @Test(arguments: [RPCWire.rest, .jsonRPC, .grpc, .frames], [false, true])
        func `a call is a child of its caller on every protocol, also within withSpan`(wire: RPCWire, isLocal: Bool)
            async throws
        {
            struct Grams: Codable { var count: Int }
            let weigh = RPCMethod<Grams, Grams>("Scale.Weigh")
            let store = EmbeddedStore()
            let directory = ServiceDirectory(store: store, logger: Logger(label: "test"))
            var (hosting, calling) = (HostSettings(), ServiceClientSettings())
            (hosting.port, hosting.rpcPort, hosting.deregistrationDelay, calling.callsInProcess) = (
                0, 0, .zero, isLocal
            )
            hosting.servesJSONRPC = true
            let client = ServiceClient(directory: directory, settings: calling)
            let service = RPCService("Scale") { $0.on(weigh) { input in withSpan("read") { _ in input } } }
            let scale = ServiceHost("scale", store: store, settings: hosting, rpc: [service]) { _ in }
            let front = ServiceHost("front", store: store, settings: hosting) { router in
                router.get("/birds/:id") { _, _ in
                    try await withSpan("look") { _ in
                        "\(try await client.call(weigh, Grams(count: 1), of: "scale", by: wire).count)"
                    }
                }
            }
            let batch = try await recorded(Self.all) {
                try await running([store, directory, scale, front]) {
                    try await eventually { !directory.instances(of: "scale").isEmpty }
                    let url = try await front.boundAddress.url
                    try await ForeignProgram([
                        "curl", "-fsS", "--noproxy", "*", "\(url)/readyz", "\(url)/birds/7?secret=1",
                    ]).run()
                }
            }
            let deepest = try #require(batch.paths.last)
            #expect(
                deepest.hasPrefix("front: GET /birds/{id} > front: look > front: Scale.Weigh > scale: "),
                "\(batch.paths)")
            #expect(
                deepest.hasSuffix("scale: read") && !deepest.contains("?") && Set(batch.spans.map(\.traceID)).count == 1
            )
            #expect(!"\(batch.spans)".contains("secret"))
            let edge = batch.metrics.first { $0.name == "apus_client_call_duration_seconds" }
            #expect(edge?.labels == [.init("outcome", "ok"), .init("peer", "scale"), .init("service", "front")])
        }

        @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
        func `a trace goes through a saga, its transaction and the outbox to a subscriber`(onPostgres: Bool)
            async throws
        {
            let folder = try TemporaryDirectory()
            let database: any SQLDatabase =
                onPostgres
                ? try await PostgresDatabase(PostgresAddress(PostgresServer.shared.newDatabase()))
                : try SQLiteDatabase.inMemory()
            try await database.migrate(SagaCoordinator.migrations + Outbox.migrations)
            let broker = try EmbeddedBroker(directory: folder.file("log"))
            let group = ConsumerGroup("mail", topic: "orders")
            let saga = Saga<Int>(
                "order",
                steps: [
                    SagaStep("tell") { _, _ in
                        try await database.transaction { try Outbox.add(Message("secret"), to: "orders", in: $0) }
                    }
                ])
            let coordinator = SagaCoordinator(database: database, owner: "one")
            coordinator.register(saga)
            let isDone = Locked(false)
            let subscriber = Subscriber(group, on: broker) { _ in isDone.withLock { $0 = true } }
            let batch = try await recorded(Self.all) {
                try await running([broker]) {
                    try await broker.declare(Topic("orders"))
                    try await broker.declare(group)
                    try await running([coordinator, OutboxRelay(from: database, to: broker), subscriber]) {
                        try await withSpan("buy") { _ in try await coordinator.start(saga, id: "7", state: 0) }
                        try await eventually { isDone.withLock { $0 } }
                    }
                }
            }
            let step = "tests: buy > tests: saga order > tests: action tell > tests: "
            let write = step + (onPostgres ? "postgresql" : "sqlite") + " transaction"
            #expect(batch.paths.contains(step + "process orders") && batch.paths.contains(write), "\(batch.paths)")
            #expect(Set(batch.spans.map(\.traceID)).count == 1, "polls begin no traces")
            #expect("\(batch.spans)".contains("INSERT INTO apus_outbox") && !"\(batch.spans)".contains("secret"))
        }

        @Test(arguments: [false, true]) func `a commit of SQLite is a span only if it is slow`(isSlow: Bool)
            async throws
        {
            let database = try SQLiteDatabase.inMemory()
            let batch = try await recorded(TraceSampling(share: 1, slowAfter: isSlow ? .zero : nil)) {
                try await database.migrate(Outbox.migrations)
            }
            #expect(batch.paths.contains("tests: sqlite commit") == isSlow)
        }

        @Test func `the span of a compensated saga or a failed workflow has an error`() async throws {
            let database = try SQLiteDatabase.inMemory()
            try await database.migrate(SagaCoordinator.migrations + WorkflowWorker.migrations)
            let saga = Saga<Int>("order", steps: [SagaStep("charge") { _, _ in throw SagaAbort("declined") }])
            let workflow = Workflow("parcel") { (_: Int, _) -> Int in throw WorkflowAbort("lost") }
            let coordinator = SagaCoordinator(database: database, owner: "one")
            let worker = try WorkflowWorker(database: database, owner: "one")
            coordinator.register(saga)
            worker.register(workflow)
            let batch = try await recorded(Self.all) {
                try await running([coordinator, worker]) {
                    try await coordinator.start(saga, id: "7", state: 0)
                    try await worker.start(workflow, id: "7", input: 0)
                    try await eventually { try await coordinator.status(of: "7")?.phase == .compensated }
                    try await eventually { try await worker.status(of: "7")?.phase == .failed }
                }
            }
            let errors: [String] = batch.spans.compactMap { span in span.error.map { "\(span.name) \($0)" } }
            let expected: [String] = [
                "action charge aborted: declined", "saga order compensated: charge: declined",
                "workflow parcel failed: lost",
            ]
            #expect(errors.sorted() == expected)
        }

        @Test func `a job continues the trace in which it was enqueued`() async throws {
            let database = try SQLiteDatabase.inMemory()
            try await database.migrate(WorkflowWorker.migrations)
            let worker = try WorkflowWorker(database: database, owner: "one")
            worker.register(job: "mail", retry: RetryPolicy(), timeout: .seconds(60), limits: RunLimits()) {
                (_: Int, _) in
            }
            var request: TraceContext?
            let batch = try await recorded(Self.all) {
                request = .root()
                try await TraceContext.$current.withValue(request) {
                    try await database.transaction {
                        try worker.add("7", as: "mail", input: 0, delay: .zero, priority: 0, in: $0)
                    }
                }
                try await running([worker]) {
                    try await eventually { try await worker.status(of: "7")?.phase == .completed }
                }
            }
            let job = try #require(batch.spans.first { $0.name == "job mail" })
            #expect(job.traceID == request?.traceID)
            #expect(job.parentSpanID == request?.spanID)
        }
    }
}
