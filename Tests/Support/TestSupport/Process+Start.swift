import ApusPrimitives
public import Foundation

extension Process {
    private static let lock = Locked(())

    /// `run()`, one at a time. Foundation sees the end of a child when a socket closes, and a child that is started at the same
    /// moment can inherit that socket and keep it open.
    public func start() throws {
        try Self.lock.withLock { _ in try run() }
    }
}
