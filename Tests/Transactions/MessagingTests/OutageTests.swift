import ApusMessaging
import ApusPrimitives
import Logging
import TestSupport
import Testing

struct OutageTests {
    @Test func `a library's error is logged once while it lasts, in plain words`() {
        let lines = Locked([String]())
        var outage = Outage("publish", logger: Logger(label: "test") { _ in LogRecorder(lines) })
        for _ in 0..<3 { outage.note(CancellationError()) }
        outage.end()
        let expected = ["cannot publish; retrying error=the operation was cancelled", "able to publish again"]
        #expect(lines.withLock { $0 } == expected)
    }
}
