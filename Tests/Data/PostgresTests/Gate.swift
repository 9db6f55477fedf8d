import ApusPrimitives
import Dispatch
import TestSupport

/// Blocks the bodies that reach it until the test opens it. A test also defers `open`, so that a failure blocks nothing.
final class Gate: Sendable {
    private let opening = DispatchSemaphore(value: 0)
    private let arrivals = Locked(0)

    func pass() {
        arrivals.withLock { $0 += 1 }
        opening.wait()
        opening.signal()
    }

    func open() { opening.signal() }

    func waitForArrivals(_ count: Int = 1) async throws {
        try await eventually(within: .seconds(30)) { arrivals.withLock { $0 } >= count }
    }
}
