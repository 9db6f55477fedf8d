import ApusKV
import ApusPrimitives
import ApusStorage

/// Recovers a store from its directory: loads the snapshot, then replays the log after it.
struct LogRecovery {
    struct Outcome {
        var store: KVStore
        var nextIndex: UInt64
        /// The first index of the last segment.
        var segment: UInt64
        /// The first indexes of the earlier segments.
        var olderSegments: [UInt64] = []
        /// The length of the last segment.
        var segmentBytes: Int
        var logBytes: Int
        var snapshotBytes: Int
        /// The length of the torn write, never acknowledged, that was truncated from the end of the log.
        var tornBytes: Int
    }

    let folder: LogDirectory
    let disk: Disk
    let now: MonotonicTime

    /// - Throws: `CoordinationError` `.corrupt` with the file and the offset, or `DiskError`.
    func run() throws -> Outcome {
        var outcome = Outcome(
            store: KVStore(minimumLeaseTTLSeconds: 1), nextIndex: 1, segment: 1, segmentBytes: 0, logBytes: 0,
            snapshotBytes: 0, tornBytes: 0)
        if folder.hasSnapshot() {
            let snapshot = try SnapshotFile.read(folder, at: now)
            outcome.store = snapshot.store
            outcome.nextIndex = snapshot.lastIndex + 1
            outcome.snapshotBytes = snapshot.bytes
        }
        let segments = try folder.segments()
        outcome.segment = outcome.nextIndex
        for segment in segments {
            try replay(segment, isLast: segment == segments.last, into: &outcome)
        }
        outcome.olderSegments = segments.filter { $0 != outcome.segment }
        outcome.store.extendAllLeases(at: now)
        return outcome
    }

    private func replay(_ segment: UInt64, isLast: Bool, into outcome: inout Outcome) throws {
        let file = try DiskFile(folder.segmentPath(segment), .readWrite, disk: disk)
        var reader = try FrameReader(file)
        var index = segment
        guard segment <= outcome.nextIndex else {
            throw CoordinationError.corrupt(
                file.path, at: 0, "commands are missing before it, from \(outcome.nextIndex) on")
        }
        reading: while true {
            switch try reader.next() {
            case .frame(let frame):
                try apply(frame, of: file, index: &index, to: &outcome)
            case .broken(let found):
                guard isLast, found.isTorn else {
                    throw CoordinationError.corrupt(file.path, at: found.offset, "invalid record")
                }
                outcome.tornBytes = try file.size() - found.offset
                try file.truncate(to: found.offset)
                try file.sync()
                break reading
            case .end:
                break reading
            }
        }
        outcome.logBytes += reader.offset
        // If a segment ends before the snapshot does, appends continue in a new one.
        outcome.segment = index == outcome.nextIndex ? segment : outcome.nextIndex
        outcome.segmentBytes = index == outcome.nextIndex ? reader.offset : 0
    }

    private func apply(
        _ frame: FrameReader.Frame, of file: DiskFile, index: inout UInt64, to outcome: inout Outcome
    ) throws {
        let records: [LogBatch.Record]
        do {
            records = try LogBatch.decode(frame.payload)
        } catch {
            throw CoordinationError.corrupt(file.path, at: frame.offset, "\(error)")
        }
        for record in records {
            guard record.index == index else {
                throw CoordinationError.corrupt(
                    file.path, at: frame.offset, "found command \(record.index) instead of \(index)")
            }
            index += 1
            guard record.index == outcome.nextIndex else { continue }
            outcome.nextIndex = index
            do {
                try outcome.store.apply(record.command, at: now)
            } catch {
                throw CoordinationError.corrupt(
                    file.path, at: frame.offset, "cannot apply command \(record.index): \(error.message)")
            }
            guard outcome.store.revision == record.revision else {
                throw CoordinationError.corrupt(
                    file.path, at: frame.offset,
                    "command \(record.index) led to revision \(outcome.store.revision), not \(record.revision)")
            }
        }
    }
}
