import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import TestSupport

@testable import ApusTransactions

/// A real worker that a test steps by hand. Its handlers return only when the test says so, even if they are cancelled.
final class SimulatedProcess: Sendable {
    struct Payload: Codable, Sendable {
        var tenant: String = ""
        var version: Int = 0
    }

    /// A call of a handler that has not returned.
    struct Attempt: Sendable {
        let context: WorkflowStepContext
        let payload: Payload
        let isCancelled: Locked<Bool>
        let task: Task<Void, Never>
        fileprivate let outcome: CheckedContinuation<Void, any Error>

        /// Lets the handler return, and waits until the runner is done with its claim.
        func finish(throwing error: (any Error)? = nil) async {
            outcome.resume(with: error.map { .failure($0) } ?? .success(()))
            await task.value
        }
    }

    private struct Call: Sendable {
        let context: WorkflowStepContext
        let payload: Payload
        let isCancelled: Locked<Bool>
        let outcome: CheckedContinuation<Void, any Error>
    }

    static let maxLostClaims: Int = 5
    private static let epoch: Int64 = 1_000_000
    /// Receives the call of the handler for the run that the current task executes.
    @TaskLocal private static var calls: AsyncStream<Call>.Continuation?

    let database: FaultyDatabase
    let worker: WorkflowWorker
    private let term: Locked<RunLease.Term>

    init(_ owner: String, on base: any SQLDatabase, time: ManualTime, capacity: Int, kinds: [String: RunLimits]) throws
    {
        var settings = WorkflowWorker.Settings()
        settings.maxConcurrent = capacity
        database = FaultyDatabase(base)
        worker = try WorkflowWorker(
            database: database, owner: owner, settings: settings, time: time.source,
            wallClock: { Self.epoch + time.now.nanoseconds / 1_000_000 },
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        term = Locked(worker.queue.runner.lease.firstTerm)
        let retry = RetryPolicy(maxAttempts: Self.maxLostClaims, baseDelay: .seconds(1), maxDelay: .seconds(1))
        for (name, limits) in kinds {
            worker.register(
                job: name, retry: retry, timeout: .seconds(86_400), limits: limits,
                tenant: { (job: Payload) in job.tenant }
            ) { try await Self.handle($0, $1) }
        }
    }

    var lease: String { worker.queue.runner.lease.id }
    var isRenewalDue: Bool { term.withLock { $0.nextCheck } <= worker.time.now() }

    /// Does what the task that keeps the lease does each time it wakes.
    func renew() async {
        let next = await worker.queue.runner.lease.check(claimsOf: [worker.queue], in: term.withLock { $0 })
        term.withLock { $0 = next }
    }

    func enqueue(_ id: String, as kind: String, _ payload: Payload = Payload()) async throws {
        try await database.base.transaction { [worker] in
            try worker.replace(id, with: kind, input: payload, delay: .zero, in: $0)
        }
    }

    /// Claims what is due, and returns the attempts whose handlers have been called. A database error ends it early.
    ///
    /// - Parameter surveys: false claims only runs that are announced, and only once.
    func claim(surveys: Bool = true) async -> [Attempt] {
        var runs: [@Sendable () async -> Void] = []
        database.resetCount()
        if surveys {
            _ = try? await worker.startDue(in: database) { runs.append($1) }
        } else {
            for start in (try? await worker.queue.claim(for: worker, surveys: false)) ?? [] {
                runs.append { [worker] in await worker.queue.spawn(start, for: worker).value }
            }
        }
        var attempts: [Attempt] = []
        for run in runs {
            let (calls, sink) = AsyncStream.makeStream(of: Call.self, bufferingPolicy: .bufferingOldest(1))
            let task = Task {
                await Self.$calls.withValue(sink) { await run() }
                sink.finish()
            }
            guard let call = await calls.first(where: { _ in true }) else { continue }
            attempts.append(
                Attempt(
                    context: call.context, payload: call.payload, isCancelled: call.isCancelled, task: task,
                    outcome: call.outcome))
        }
        return attempts
    }

    private static func handle(_ payload: Payload, _ context: WorkflowStepContext) async throws {
        let isCancelled = Locked(false)
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (outcome: CheckedContinuation<Void, any Error>) in
                calls?.yield(Call(context: context, payload: payload, isCancelled: isCancelled, outcome: outcome))
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
        }
    }
}
