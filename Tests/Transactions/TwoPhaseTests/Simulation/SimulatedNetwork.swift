import ApusPrimitives
import ApusSQL
import Dispatch

/// Runs the tasks of all coordinators one at a time, and holds their calls until the simulation releases them.
final class SimulatedNetwork: TaskExecutor {
    struct Call: Sendable {
        let id: Int
        let label: String
        /// The server; nil for the log.
        let target: Int?
        /// False for a prepare, which belongs to its session and so cannot come twice.
        let isRepeatable: Bool
        let sender = SimulatedNetwork.process
        let effect: @Sendable () async throws -> any Sendable
        /// Nil once no caller is waiting for the call.
        var caller: CheckedContinuation<any Sendable, any Error>?
        /// Set once the call has arrived.
        var response: Result<any Sendable, any Error>?
    }

    static let unknown = SQLError(.outcomeUnknown, "no answer")

    /// The number of the process that the current task belongs to.
    @TaskLocal static var process: Int?

    let calls = Locked<[Call]>([])
    private let crashed = Locked<Int?>(nil)
    private let lastID = Locked(0)
    private let jobs = Locked<[UnownedJob]>([])
    private let thread = DispatchQueue(label: "simulation")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        jobs.withLock { $0.append(job) }
    }

    /// Returns when every task waits.
    func runTasks() async {
        guard jobs.withLock({ !$0.isEmpty }) else { return }
        await withCheckedContinuation { continuation in
            thread.async {
                while let job = self.jobs.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
                    job.runSynchronously(on: self.asUnownedTaskExecutor())
                }
                continuation.resume()
            }
        }
    }

    /// Makes a call. If it is cancelled, it stays in flight, and its outcome is unknown.
    func call<T: Sendable>(
        _ label: String, to target: Int?, isRepeatable: Bool = true, _ effect: @escaping @Sendable () async throws -> T
    ) async throws -> T {
        try Task.checkCancellation()
        if let crashed = crashed.withLock({ $0 }), crashed == Self.process { throw CancellationError() }
        let id = nextID()
        let answer = try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { caller in
                let call = Call(
                    id: id, label: label, target: target, isRepeatable: isRepeatable, effect: effect, caller: caller)
                calls.withLock { $0.append(call) }
            }
        } onCancel: {
            abandon(id)
        }
        guard let value = answer as? T else { throw SQLError(.typeMismatch, label) }
        return value
    }

    /// Sends a call without waiting for its response.
    func post(_ label: String, to target: Int?, _ effect: @escaping @Sendable () async throws -> any Sendable) {
        let call = Call(id: nextID(), label: label, target: target, isRepeatable: false, effect: effect)
        calls.withLock { $0.append(call) }
    }

    /// Ends the tasks of a process, also those that outlive a cancellation: they send nothing more, and what they have sent
    /// may still arrive.
    func crash(_ process: Int, _ task: Task<Void, Never>) async {
        await runTasks()
        crashed.withLock { $0 = process }
        task.cancel()
        for call in calls.withLock({ $0 }) where call.sender == process { abandon(call.id) }
        await runTasks()
        await task.value
        crashed.withLock { $0 = nil }
    }

    func abandon(_ id: Int) {
        let caller = calls.withLock { calls in calls.firstIndex { $0.id == id }.flatMap { calls[$0].caller.take() } }
        caller?.resume(throwing: Self.unknown)
    }

    private func nextID() -> Int {
        lastID.withLock {
            $0 += 1
            return $0
        }
    }
}
