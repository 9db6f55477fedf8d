import ApusPrimitives
import ApusRuntime
import Logging
import TestSupport
import Testing

@Suite struct PeriodicTaskTests {
    private enum Fault: Error { case expected, unexpected }

    @Test func `an outage is logged once, and so is its end`() async throws {
        let (time, lines, counts) = (ManualTime(), Locked<[String]>([]), Locked<[Int]>([]))
        let periodic = PeriodicTask(
            "copying", time: time.source, logger: Logger(label: "test") { _ in LogRecorder(lines) }
        ) { failures in
            counts.withLock { $0.append(failures) }
            return .seconds(1)
        }
        let task = Task {
            var faults: [Fault?] = [nil, .unexpected, .expected, .unexpected, nil]
            await periodic.run {
                if let fault = faults.removeFirst() { throw fault }
            } ignoring: {
                $0 as? Fault == .expected
            }
        }
        for _ in 1...4 {
            try await time.waitForSleepers()
            time.advance(by: .seconds(1))
        }
        try await time.waitForSleepers()
        task.cancel()
        await task.value
        #expect(counts.withLock { $0 } == [0, 1, 1, 2, 0])
        #expect(lines.withLock { $0 } == ["copying failed; retrying error=unexpected", "copying recovered"])
    }
}
