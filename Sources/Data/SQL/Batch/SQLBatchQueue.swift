import ApusObservability
import ApusPrimitives
import ApusResilience
import Synchronization

/// One call of a batch. A subclass has its input and output, so that the code that queues and resumes it is not generic.
// Safe: `waiter`, `timer` and `caller` are set before the call is queued, and never changed.
@usableFromInline class SQLBatchCall: @unchecked Sendable {
    fileprivate(set) var waiter: Waiter<Void>?
    fileprivate var timer: SQLBodyTimer?
    /// The user for whom a timed input runs.
    fileprivate var caller: Int?
    /// Also set after the input has started to run, when its `Waiter` ignores cancellation.
    fileprivate let cancellation = Atomic(false)
    fileprivate let crashScope: CrashScope? = CrashScope.current

    @usableFromInline
    init() {}

    var isCancelled: Bool { cancellation.load(ordering: .sequentiallyConsistent) }
}

@usableFromInline
final class SQLBatchQueue: Sendable {
    static let maxInputs = 256
    private static let maxWaiting = 10_000

    /// Sets the output of each call, replacing that of an earlier run.
    private let body: @Sendable ([SQLBatchCall], any SQLConnection) throws -> Void
    private let lane: SQLBatchLane
    private let waiting = Locked<[SQLBatchCall]>([])
    private let lastCaller = Locked<Int?>(nil)
    /// The statements of the latest run of `body`, for the callers' spans.
    private let notes = Locked(SQLSpan.Notes())

    @usableFromInline
    init(
        on database: any SQLDatabase, writes: Bool,
        body: @escaping @Sendable ([SQLBatchCall], any SQLConnection) throws -> Void
    ) {
        lane = .of(database, writes: writes)
        self.body = body
    }

    /// Returns once the output of `call` is durable.
    @usableFromInline
    func run(_ call: SQLBatchCall, timer: SQLBodyTimer?) async throws {
        call.timer = timer
        if timer != nil { call.caller = CallerShares.caller }
        let start = SQLSpan.start
        do {
            try await withTaskCancellationHandler {
                try await Waiter<Void>.wait { waiter in
                    call.waiter = waiter
                    enqueue(call)
                }
            } onCancel: {
                call.cancellation.store(true, ordering: .sequentiallyConsistent)
                lane.interruptIfCancelled()
            }
            SQLSpan.end(since: start, error: nil) { notes.withLock { $0 } }
        } catch {
            SQLSpan.end(since: start, error: error) { notes.withLock { $0 } }
            throw error
        }
    }

    private func enqueue(_ call: SQLBatchCall) {
        let ahead = waiting.withLock { waiting in
            defer { if waiting.count < Self.maxWaiting { waiting.append(call) } }
            return waiting.count
        }
        if ahead < Self.maxWaiting { return lane.scheduler.add(1, to: lane, from: ahead == 0 ? self : nil) }
        call.waiter?.answer(.failure(SQLError(.overloaded, "\(ahead) inputs are already waiting")))
    }

    /// Takes the oldest calls. Nil if all were cancelled.
    func takePart() -> SQLBatchPart? {
        let served: Int? = lastCaller.withLock { $0 }
        let (taken, left) = waiting.withLock { waiting in
            var end: Int? = Self.endOfTime(in: waiting)
            if end != nil, served != nil {
                // The bodies are slow, so other users must not wait for all of those that one user has queued.
                waiting = waiting.filter { $0.caller != served } + waiting.filter { $0.caller == served }
                end = Self.endOfTime(in: waiting)
            }
            let taken = Array(waiting.prefix(max(end ?? Self.maxInputs, 1)))
            waiting.removeFirst(taken.count)
            return (taken, waiting.count)
        }
        lastCaller.withLock { $0 = taken.last?.caller }
        if left > 0 { lane.scheduler.add(left, to: lane, from: self) }
        let calls = taken.filter { $0.waiter?.isGone == false }
        return calls.isEmpty ? nil : SQLBatchPart(calls: calls, queue: self)
    }

    /// Returns the index of the first call that the time of a batch does not suffice for, if its size allows that call.
    private static func endOfTime(in calls: [SQLBatchCall]) -> Int? {
        var room: Int64 = SQLBodyTimer.maxBatchNanoseconds
        return calls.prefix(maxInputs).firstIndex { call in
            if let timer = call.timer { room -= timer.nanoseconds.load(ordering: .relaxed) }
            return room < 0
        }
    }

    /// Runs the body for the calls that are still wanted. From then on, cancellation no longer resumes them directly.
    func run(_ taken: [SQLBatchCall], on connection: any SQLConnection) throws {
        // `begin` succeeds only once, and the transaction may run again.
        let calls: [SQLBatchCall] = taken.filter { $0.waiter?.begin() == true || $0.waiter?.isGone == false }
        guard !calls.isEmpty else { return }
        try SQLSpan.noting(in: notes) {
            try CrashScope.runBatch(calls, scope: { $0.crashScope }) { try body($0, connection) }
        }
    }
}
