import ApusPrimitives
import ApusRuntime
import Foundation

struct WorkerPool: Sendable {
    private let directory: URL
    private var workers: [WorkerConnection] = []
    private let threads: BlockingQueue

    /// Every run writes and restores its files, which is fastest in memory. A container's shared memory is too small.
    private static var root: URL {
        #if os(Linux)
            var space: statvfs = statvfs()
            if access("/dev/shm", W_OK) == 0, statvfs("/dev/shm", &space) == 0,
                space.f_bavail * space.f_frsize >= 1 << 30
            {
                return URL(filePath: "/dev/shm")
            }
        #endif
        return FileManager.default.temporaryDirectory
    }

    init(for call: ExploreCall, count: Int) throws {
        directory = Self.root.appending(path: "apus-explore-\(UUID())")
        threads = BlockingQueue("apus.explore", count: count)
        do {
            for number in 0..<count {
                workers.append(
                    try WorkerConnection(for: call, in: directory.appending(path: String(format: "%02d", number))))
            }
        } catch {
            stop()
            throw error
        }
    }

    /// Makes the runs side by side. Each worker gets one of the first.
    ///
    /// - Returns: their records in order, up to the first that has failed.
    func run(_ plans: [FaultPlan]) async throws -> [RunRecord] {
        let state: Locked<(next: Int, records: [RunRecord?])> = Locked((workers.count, plans.map { _ in nil }))
        try await withThrowingDiscardingTaskGroup { tasks in
            for (first, worker) in workers.enumerated() {
                tasks.addTask {
                    var index: Int = first
                    while index < plans.count {
                        let record: RunRecord = try await threads.run { [plan = plans[index]] in try worker.run(plan) }
                        index = state.withLock { [index] state in
                            state.records[index] = record
                            if record.failure != nil { state.next = plans.count }
                            state.next += 1
                            return state.next - 1
                        }
                    }
                }
            }
        }
        let records: [RunRecord] = state.withLock { $0.records.compactMap(\.self) }
        return records.firstIndex { $0.failure != nil }.map { Array(records[...$0]) } ?? records
    }

    func stop() {
        for worker in workers { worker.stop() }
        try? FileManager.default.removeItem(at: directory)
    }
}
