import ApusPrimitives
import ApusResilience
import Testing

@Suite struct DeadlineTaskTests {
    private static func run(
        in task: DeadlineTask, within limit: Duration, _ body: () async throws -> Void
    ) async throws {
        let now = TimeSource.continuous.now()
        try await task.run(until: Deadline(after: limit, from: now), on: .continuous, from: now, body)
    }

    @Test func `bodies that end in time leave the task usable`() async {
        let seen = Locked<[Bool]>([])
        await DeadlineTask.run { task in
            for _ in 0..<3 {
                try? await Self.run(in: task, within: .seconds(600)) {
                    await Task.yield()
                    seen.withLock { $0.append(Deadline.current != nil) }
                }
            }
            seen.withLock { $0.append(Deadline.current == nil && !task.isSpent) }
        }
        #expect(seen.withLock { $0 } == [true, true, true, true])
    }

    @Test func `a deadline that passes cancels the body and not the caller`() async {
        let seen = Locked<[Bool]>([])
        await DeadlineTask.run { task in
            do {
                try await Self.run(in: task, within: .milliseconds(50)) { try await Signal<Void>().value }
            } catch {
                let isLate = (error as? ResilienceError)?.code == .deadlineExceeded
                seen.withLock { $0 = [isLate, task.isCallerCancelled] }
            }
        }
        #expect(seen.withLock { $0 } == [true, false])
        #expect(!Task.isCancelled)
    }

    @Test func `cancelling the caller cancels the body and spends the task`() async throws {
        let (seen, began) = (Locked<[Bool]>([]), Signal<Void>())
        let caller = Task {
            await DeadlineTask.run { task in
                do {
                    try await Self.run(in: task, within: .seconds(600)) {
                        began.send()
                        try await Signal<Void>().value
                    }
                } catch {
                    seen.withLock { $0 = [error is CancellationError, task.isCallerCancelled, task.isSpent] }
                }
            }
        }
        try await began.value
        caller.cancel()
        await caller.value
        #expect(seen.withLock { $0 } == [true, true, true])
    }
}
