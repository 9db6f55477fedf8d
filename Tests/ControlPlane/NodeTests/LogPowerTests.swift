import ApusPrimitives
import ApusRaft
import DiskSimulation
import TestSupport
import Testing

@testable import ApusNode

/// Power fails repeatedly, at a random disk operation. Each unsynced sector and file name may or may not survive, and
/// some writes accept only part of their data.
@Suite struct LogPowerTests {
    @Test(arguments: Search.seeds(6, of: 1...60))
    func `no acknowledged write is lost, and nothing else counts as committed`(_ seed: UInt64) async throws {
        let root = try TemporaryDirectory()
        var random = SeededRandom(seed: seed)
        var options = RaftLogOptions.small
        options.snapshotReserveBytes = Bool.random(using: &random) ? 0 : 4_096
        /// The valid states of the log: as of the last acknowledged write, and as of each later write.
        var candidates = [LogModel()]
        for round in 0..<5 {
            let disk = try SimulatedDisk(
                folder: root.file("\(round)"), seed: random.next(), operations: Int.random(in: 1...140, using: &random),
                writesShort: true)
            candidates = try await run(on: disk, options, candidates, random: &random)
            try disk.recover(to: root.file("\(round + 1)"))
        }
        let (log, found) = try DiskLog.open(folder: root.file("5"), options: options)
        _ = try check(log, found.state, candidates)
        await log.close()
    }

    /// - Returns: the valid states of the log after the power failure.
    private func run(
        on disk: SimulatedDisk, _ options: RaftLogOptions, _ before: [LogModel], random: inout SeededRandom
    ) async throws -> [LogModel] {
        let log: DiskLog
        let found: DiskLog.Recovered
        do throws(RaftLogError) {
            (log, found) = try DiskLog.open(folder: disk.folder, options: options, disk: disk.disk)
        } catch {
            // Opening may fail with the disk, but must never report corruption.
            #expect(error.code == .failed && disk.isDead, "\(error)")
            return before
        }
        var candidates = [try check(log, found.state, before)]
        var workload = LogWorkload(seed: random.next(), after: candidates[0])
        let acknowledged = Locked(0)
        var submitted = 0
        do {
            while !disk.isDead {
                if Int.random(in: 0..<8, using: &random) == 0, let snapshot = workload.ownSnapshot() {
                    // The snapshot is ordered after the earlier writes only once they are on disk.
                    try await settle(log, &submitted, acknowledged)
                    candidates = [workload.model]
                    submitted = 0
                    acknowledged.withLock { $0 = 0 }
                    workload.took(snapshot)
                    candidates.append(workload.model)
                    try log.snapshot(snapshot, content: snapshot.testContent)
                    candidates = [workload.model]
                    log.compact(through: snapshot.index)
                    try log.removeSnapshots(keeping: [])
                }
                let write = workload.next()
                candidates.append(workload.model)
                submitted += 1
                try log.append(write) { result in
                    if case .success = result { acknowledged.withLock { $0 += 1 } }
                }
                if Int.random(in: 0..<4, using: &random) == 0 { try await settle(log, &submitted, acknowledged) }
            }
        } catch is RaftLogError {
        }
        await log.close()
        return Array(candidates.dropFirst(acknowledged.withLock { $0 }))
    }

    /// Waits until every write has completed.
    private func settle(_ log: DiskLog, _ submitted: inout Int, _ acknowledged: Locked<Int>) async throws {
        try await eventually { [submitted] in
            if let failure = log.failure { throw failure }
            return acknowledged.withLock { $0 } == submitted
        }
    }

    /// - Returns: the candidate that matches the log, with the log's commit index.
    private func check(_ log: DiskLog, _ found: PersistentState, _ candidates: [LogModel]) throws -> LogModel {
        guard var model = candidates.first(where: { $0.isLike(found) }) else {
            throw Unexpected(
                found: "\(found.hardState) \(found.snapshot?.index ?? .zero) \(found.entries.map(\.index))")
        }
        #expect(found.hardState.commitIndex <= model.lastIndex)
        if let snapshot = found.snapshot { #expect(try log.content(of: snapshot) == snapshot.testContent) }
        model.hardState.commitIndex = max(found.hardState.commitIndex, found.snapshot?.index ?? .zero)
        return model
    }

    private struct Unexpected: Error {
        let found: String
    }
}
