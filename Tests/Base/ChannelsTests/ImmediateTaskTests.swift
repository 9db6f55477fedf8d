import ApusChannels
import ApusPrimitives
import Testing

@Suite struct ImmediateTaskTests {
    @TaskLocal private static var value = 0

    @Test func `a task runs with the task-local values of its creator before the start returns`() async throws {
        let seen = Locked<Int?>(nil)
        let answer = Signal<String>()
        let task = Self.$value.withValue(7) {
            Task.startImmediately {
                seen.withLock { $0 = Self.value }
                return try await answer.value
            }
        }
        #expect(seen.withLock { $0 } == 7)
        answer.send("done")
        #expect(try await task.value == "done")
    }

    @Test func `a detached task runs without task-local values before the start returns`() async {
        let seen = Locked<Int?>(nil)
        let task = Self.$value.withValue(7) { Task.startImmediatelyDetached { seen.withLock { $0 = Self.value } } }
        #expect(seen.withLock { $0 } == 0)
        await task.value
    }

    @Test func `a cancelled task throws to the task that waits for it`() async {
        let task = Task.startImmediately { try await Signal<Int>().value }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
    }
}
