import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation

/// A transaction that stays open between calls, so that one task can work in several databases at once.
///
/// Each `read` and `transaction` is a part of it. It must be ended, by `commit` or `rollBack`.
final class HeldTransaction: SQLDatabase {
    private enum Step {
        case run(@Sendable (any SQLConnection) -> Void)
        case commit
        case rollBack
    }

    private let steps = Locked<[Step]>([])
    private let bell = DispatchSemaphore(value: 0)
    private let opened = Signal<Void>()
    private let ended = Signal<Void>()

    /// Returns once it has its snapshot and, if it `writes`, keeps all other writers out.
    static func begin(at site: DataSite, writes: Bool) async throws -> HeldTransaction {
        let held = HeldTransaction()
        // Not a child task: held transactions do not end in the order in which they began.
        Task { await held.hold(site, writes: writes) }
        do {
            try await held.opened.value
        } catch {
            held.rollBack()
            throw error
        }
        return held
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await Waiter<T>.wait { waiter in
            add(.run { connection in waiter.answer(Result { try body(connection) }) })
        }
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await read(body)
    }

    func commit() async throws {
        add(.commit)
        try await ended.value
    }

    /// Does nothing after `commit`.
    func rollBack() { add(.rollBack) }

    private func add(_ step: Step) {
        steps.withLock { $0.append(step) }
        bell.signal()
    }

    private func hold(_ site: DataSite, writes: Bool) async {
        let body: @Sendable (any SQLConnection) throws -> Void = { try self.serve(site, $0) }
        do {
            if writes { try await site.database.transaction(body) } else { try await site.database.read(body) }
            ended.send()
        } catch {
            opened.fail(error)
            ended.fail(error)
        }
    }

    private func serve(_ site: DataSite, _ connection: any SQLConnection) throws {
        // Snapshot and lock come with the first statement.
        _ = try site.tables(connection)
        // An engine that runs the body again cannot have the steps again.
        guard opened.settle(.success(())) else {
            throw SQLError(.conflict, "the transaction in \(site) was rolled back")
        }
        while true {
            bell.wait()
            switch steps.withLock({ $0.removeFirst() }) {
            case .run(let step): step(connection)
            case .commit: return
            case .rollBack: throw CancellationError()
            }
        }
    }
}
