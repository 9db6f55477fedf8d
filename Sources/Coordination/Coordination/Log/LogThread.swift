import ApusKV
import ApusPrimitives
import ApusResilience
import ApusStorage
import Foundation
import Logging

/// The single writer of a durable store. It applies the waiting commands to a copy of the state and writes them with
/// one sync. Only then does it publish the new state and respond. It has its own thread because disk I/O blocks.
final class LogThread {
    private let queue: LogQueue
    private let visible: VisibleState
    private let limits: EmbeddedStoreLimits
    private let time: TimeSource
    private let logger: Logger
    private let disk: Disk
    private let folder: LogDirectory
    private let lock: DiskFile
    private var log: LogWriter?
    private var snapshotBytes: Int
    private var isWritingSnapshot = false
    private var failure: CoordinationError?
    private var closing: [CheckedContinuation<Void, Never>] = []

    /// The maximum number of commands per sync. It amortizes the sync without making the first command wait long.
    private static let maximumBatch = 1_024
    private static let maximumBatchBytes = 4 * 1024 * 1024

    init(
        queue: LogQueue, visible: VisibleState, limits: EmbeddedStoreLimits, time: TimeSource, logger: Logger,
        disk: Disk, lock: DiskFile, log: LogWriter, snapshotBytes: Int
    ) {
        self.queue = queue
        self.visible = visible
        self.limits = limits
        self.time = time
        self.logger = logger
        self.disk = disk
        self.lock = lock
        self.log = log
        self.snapshotBytes = snapshotBytes
        folder = log.folder
    }

    func run() {
        var isClosed = false
        var taken: [LogQueue.Job] = []
        while !isClosed || isWritingSnapshot {
            queue.take(into: &taken)
            var jobs = taken[...]
            while !jobs.isEmpty {
                let batch = jobs.prefix(Self.batchLength(of: jobs))
                jobs = jobs.dropFirst(batch.count)
                process(batch, isClosed: &isClosed)
            }
            startSnapshotIfDue(isClosed: isClosed)
        }
        visible.close()
        log = nil
        lock.unlock()
        for waiter in closing { waiter.resume() }
    }

    private static func batchLength(of jobs: ArraySlice<LogQueue.Job>) -> Int {
        var bytes = 0
        var count = 0
        for job in jobs {
            if case .commit(let command, _) = job { bytes += command.contentBytes }
            if count > 0 && (bytes > maximumBatchBytes || count == maximumBatch) { break }
            count += 1
        }
        return count
    }

    private func process(_ jobs: ArraySlice<LogQueue.Job>, isClosed: inout Bool) {
        var store = visible.snapshot
        var batch = LogBatch(firstIndex: log?.nextIndex ?? 0)
        var responses: [LogResponse] = []
        responses.reserveCapacity(jobs.count)
        let now = time.now()
        for job in jobs {
            switch job {
            // The caller was cancelled, so its write need not happen.
            case .commit(_, let waiter) where waiter.isGone: continue
            case .commit(let command, let waiter):
                responses.append(.commit(waiter, commit(command, at: now, to: &store, batch: &batch)))
            case .expire(let leases, let waiter):
                for lease in leases where store.lease(lease)?.hasExpired(at: now) == true {
                    _ = commit(.revoke(lease), at: now, to: &store, batch: &batch)
                }
                responses.append(.expire(waiter))
            case .keepAlive(let lease, let waiter):
                responses.append(
                    .keepAlive(lease, waiter, Result { () throws(KVError) in try store.keepAlive(lease, at: now) }))
            case .snapshotEnded(let result, let rotation): snapshotEnded(result, rotation)
            case .close(let waiter):
                isClosed = true
                if let waiter { closing.append(waiter) }
            }
        }
        if let error = write(batch) {
            reject(responses, with: error, at: now)
        } else {
            visible.publish(store)
            for response in responses { response.resume() }
        }
    }

    private func commit(
        _ command: Command, at now: MonotonicTime, to store: inout KVStore, batch: inout LogBatch
    ) -> Result<CommandResponse, KVError> {
        let before = store.revision
        do throws(KVError) {
            let response = try store.apply(command, at: now)
            if store.revision != before || command.changesMoreThanKeys {
                batch.append(command, revision: store.revision)
            }
            return .success(response)
        } catch {
            return .failure(error)
        }
    }

    /// - Returns: the error, or nil if the batch is durable.
    private func write(_ batch: LogBatch) -> CoordinationError? {
        if batch.isEmpty { return nil }
        if let failure { return failure }
        do throws(LogWriter.Failure) {
            try log?.append(batch)
            return nil
        } catch {
            switch error {
            case .full(let cause):
                return CoordinationError(
                    .noSpace, "the disk of \(folder.path) is full", retry: .after(.seconds(1)), cause: cause)
            case .fatal(let cause):
                logger.critical(
                    "the disk failed: no writes until a restart",
                    metadata: ["folder": "\(folder.path)", "error": "\(cause)"])
                let later = CoordinationError(
                    .failed, "the disk of \(folder.path) failed; restart to recover", cause: cause)
                failure = later
                queue.fail(later)
                var now = later
                now.mayHaveHappened = true
                return now
            }
        }
    }

    /// Fails the requests of a batch that could not be written. Keep-alives need no disk, so they are applied again.
    private func reject(_ answers: [LogResponse], with error: CoordinationError, at now: MonotonicTime) {
        var store = visible.snapshot
        var kept: [LogResponse] = []
        for answer in answers {
            switch answer {
            case .commit(let waiter, _): waiter.answer(.failure(error))
            case .expire(let waiter): waiter.answer(.failure(error))
            case .keepAlive(let lease, let waiter, _):
                kept.append(
                    .keepAlive(lease, waiter, Result { () throws(KVError) in try store.keepAlive(lease, at: now) }))
            }
        }
        visible.publish(store)
        for answer in kept { answer.resume() }
    }

    private func startSnapshotIfDue(isClosed: Bool) {
        guard !isWritingSnapshot, !isClosed, failure == nil, let written = log?.bytesSinceSnapshot,
            written > max(limits.snapshotAfterLogBytes, snapshotBytes)
        else { return }
        let rotation: LogWriter.Rotation
        do throws(DiskError) {
            guard let rotated = try log?.rotate() else { return }
            rotation = rotated
        } catch {
            logger.warning("cannot write snapshots", metadata: ["folder": "\(folder.path)", "error": "\(error)"])
            log?.postponeSnapshot()
            return
        }
        isWritingSnapshot = true
        let (store, folder, disk, queue) = (visible.snapshot, folder, disk, queue)
        let thread = Thread {
            let result = Result {
                try SnapshotFile.write(store, lastIndex: rotation.lastIndex, in: folder, disk: disk)
            }
            queue.addInternal(.snapshotEnded(result, rotation))
        }
        thread.name = "apus-snapshot"
        thread.start()
    }

    private func snapshotEnded(_ result: Result<Int, any Error>, _ rotation: LogWriter.Rotation) {
        isWritingSnapshot = false
        do {
            snapshotBytes = try result.get()
            try log?.drop(rotation)
        } catch {
            // The log still has everything. The next attempt follows when it has grown by the threshold again.
            logger.warning("cannot write a snapshot", metadata: ["folder": "\(folder.path)", "error": "\(error)"])
        }
    }
}

/// The response for a waiting caller, which is delivered once its batch is durable.
private enum LogResponse {
    case commit(Waiter<CommandResponse>, Result<CommandResponse, KVError>)
    case keepAlive(LeaseID, Waiter<Int64>, Result<Int64, KVError>)
    case expire(Waiter<Void>)

    func resume() {
        switch self {
        case .commit(let waiter, let result):
            waiter.answer(result.mapError { CoordinationError($0) as any Error })
        case .keepAlive(_, let waiter, let result):
            waiter.answer(result.mapError { CoordinationError($0) as any Error })
        case .expire(let waiter): waiter.answer(.success(()))
        }
    }
}

extension Command {
    /// Whether the command may change leases or the history without creating a revision.
    fileprivate var changesMoreThanKeys: Bool {
        switch self {
        case .grant, .revoke, .compact: true
        case .put, .delete, .txn: false
        }
    }
}
