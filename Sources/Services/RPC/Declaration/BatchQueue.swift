import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience

/// A queue that can delay its next batch, so that calls that arrive together end up in the same batch.
package protocol BatchHolding: Sendable {
    /// Delays the next batch until `release` is called. Do not suspend in between, as that would stall other calls.
    func hold()
    func release()
}

struct BatchCountError: Error, CustomStringConvertible {
    let description: String

    static func check(results: Int, inputs: Int) throws {
        guard results != inputs else { return }
        throw BatchCountError(description: "the batch handler returned \(results) results for \(inputs) inputs")
    }
}

/// Groups calls into batches for a batch handler. The first call schedules a task, and later calls join the batch until
/// that task starts. There is no timer, so batches grow only while the executor is busy or the queue is paused by
/// `hold()`.
package final class BatchQueue<Input: Sendable, Output: Sendable>: BatchHolding {
    package typealias Handler = @Sendable ([RPCCall<Input>]) async throws -> [Result<Output, any Error>]

    private struct Entry {
        let call: RPCCall<Input>
        let waiter: Waiter<Output>
        let crashScope: CrashScope? = CrashScope.current
    }

    // Safe: a batch is accessed only under the lock of its queue's `state`.
    private final class Batch: @unchecked Sendable {
        var entries: [Entry] = []
        var task: Task<Void, Never>?
        var callers = 0
    }

    private struct State {
        /// The batch that takes new calls.
        var open: Batch?
        var holds = 0
    }

    private let handler: Handler
    private let state = Locked(State())

    package init(_ handler: @escaping Handler) { self.handler = handler }

    /// - Throws: the handler's error for this input, or `CancellationError`.
    package func output(for input: Input) async throws -> Output {
        let call = RPCCall(input)
        var batch: Batch?
        do {
            return try await Waiter<Output>.wait { batch = add(Entry(call: call, waiter: $0)) }
        } catch {
            if Task.isCancelled, let batch { leave(batch) }
            throw error
        }
    }

    package func hold() { state.withLock { $0.holds += 1 } }

    package func release() {
        state.withLock { state in
            state.holds -= 1
            // A hold delays the batch so that more calls can join it. Start the batch now even if other holds remain:
            // on a busy server, holds keep overlapping, and `state.holds` might never reach zero.
            if let batch = state.open { schedule(batch) }
        }
    }

    private func add(_ entry: Entry) -> Batch {
        state.withLock { state in
            let isAlone: Bool = entry.crashScope?.isSuspect == true
            let batch = (isAlone ? nil : state.open) ?? Batch()
            batch.entries.append(entry)
            batch.callers += 1
            let isFull = isAlone || batch.entries.count >= FrameEnvelope.maxCalls
            if !isAlone { state.open = isFull ? nil : batch }
            if isFull || state.holds == 0 { schedule(batch) }
            return batch
        }
    }

    private func leave(_ batch: Batch) {
        let task: Task<Void, Never>? = state.withLock { state in
            batch.callers -= 1
            guard batch.callers == 0 else { return nil }
            if state.open === batch { state.open = nil }
            return batch.task
        }
        task?.cancel()
    }

    /// Starts the task that runs `batch`. It is detached, so that it inherits no task-locals from one of the callers.
    private func schedule(_ batch: Batch) {
        if batch.task == nil { batch.task = Task.detached { await self.run(batch) } }
    }

    private func run(_ batch: Batch) async {
        let entries = state.withLock { state in
            if state.open === batch { state.open = nil }
            return exchange(&batch.entries, with: [])
        }.filter { !$0.waiter.isGone }
        guard !entries.isEmpty else { return }
        do {
            let results = try await CrashScope.within(.shared(by: entries.map(\.crashScope))) {
                try await self.results(for: entries.map(\.call))
            }
            try BatchCountError.check(results: results.count, inputs: entries.count)
            for (entry, result) in zip(entries, results) { entry.waiter.answer(result) }
        } catch {
            for entry in entries { entry.waiter.answer(.failure(error)) }
        }
    }

    private func results(for calls: [RPCCall<Input>]) async throws -> [Result<Output, any Error>] {
        let deadlines = calls.compactMap(\.deadline)
        let latest = deadlines.count == calls.count ? deadlines.max() : nil
        // Each call has its own trace, so the handler runs in a trace only if the batch has a single call.
        let trace = calls.count == 1 ? calls[0].trace : nil
        return try await Deadline.$current.withValue(latest) {
            try await RequestPriority.$current.withValue(calls.map(\.priority).max() ?? .normal) {
                // Several services can share this process. Label the batch's logs with the service that received the
                // first call.
                try await SharedOrigin.$current.withValue(calls[0].trace?.origin) {
                    try await TraceContext.$current.withValue(trace) { try await handler(calls) }
                }
            }
        }
    }
}
