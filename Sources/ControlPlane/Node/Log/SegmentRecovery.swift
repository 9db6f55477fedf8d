import ApusRaft
import ApusStorage

/// Rebuilds the log's state at startup by reading its segment files. It does not modify them.
struct SegmentRecovery {
    struct Segment {
        let number: UInt64
        let salt: UInt64
        /// No entry in the segment has a higher index. Once the log is compacted this far, the segment can be dropped.
        var highestIndex = LogIndex.zero
    }

    struct Outcome {
        var state = LogState()
        /// The segments in ascending order. Appends continue in the last one.
        var segments: [Segment] = []
        /// The byte offset in the last segment at which the next record will be written.
        var offset = SegmentHeader.bytes
        var nextSequence: UInt64 = 1
        /// The numbers of the preallocated files that can become segments.
        var spares: [UInt64] = []
        /// The names of the obsolete files that the caller must delete.
        var leftovers: [String] = []
        /// The size in bytes of a write that a crash interrupted at the end of the log. It was never acknowledged.
        var tornBytes = 0
        /// Whether recovery discarded all entries because they conflict with the snapshot. If so, the caller must
        /// append a record that resets the log.
        var isReset = false
        /// The hard state and last entry as found on disk, before any entries were discarded (see `isReset`).
        var diskPosition = LogPosition()
    }

    let folder: SegmentDirectory
    let options: RaftLogOptions

    /// Replays the segments, and keeps the entries that follow `snapshot`, the newest snapshot on disk.
    /// - Throws: `RaftLogError` `.corrupt`, `DiskError`.
    func run(after snapshot: SnapshotMetadata?) throws -> Outcome {
        var outcome = Outcome()
        try sortSpares(into: &outcome)
        var numbers = try folder.segments()
        // A crash while deleting old segments can leave a gap in their numbers. Discard the segments before the gap.
        // If they held entries that the snapshot does not cover, the log is reported as corrupt further down.
        let last = zip(numbers, numbers.dropFirst()).map { $1 - $0 }.lastIndex { $0 != 1 }
        if let last {
            outcome.leftovers += numbers[...last].map { SegmentDirectory.segment($0) }
            numbers.removeFirst(last + 1)
        }
        for number in numbers { try replay(number, following: numbers.last == number ? nil : number + 1, &outcome) }
        guard let first = numbers.first else {
            if snapshot != nil {
                throw RaftLogError.corrupt(
                    folder.folder.file(SegmentDirectory.segment(1)), at: 0, "there is a snapshot but no log")
            }
            return outcome
        }
        outcome.diskPosition = outcome.state.position
        do throws(LogState.Gap) {
            outcome.isReset = try outcome.state.begin(after: snapshot)
        } catch {
            throw RaftLogError.corrupt(
                folder.folder.file(SegmentDirectory.segment(first)), at: 0,
                "entries are missing before it: \(error)")
        }
        return outcome
    }

    private func replay(_ number: UInt64, following: UInt64?, _ outcome: inout Outcome) throws {
        var reader = try SegmentReader(try folder.open(SegmentDirectory.segment(number), .read), number: number)
        let header = reader.header
        if outcome.segments.isEmpty {
            outcome.state = LogState(after: header.position)
            outcome.nextSequence = header.firstSequence
        }
        guard header.firstSequence == outcome.nextSequence, header.position == outcome.state.position else {
            throw reader.damage("it does not continue the segment before it")
        }
        outcome.segments.append(Segment(number: number, salt: header.salt))
        // Records are numbered consecutively across segments. So this segment ends just before `end`, the number at
        // which the next segment begins. For the last segment, `end` is nil, and it is read until its records run out.
        let end = try following.map { number in
            try SegmentReader.header(of: try folder.open(SegmentDirectory.segment(number), .read), number: number)
                .firstSequence
        }
        reading: while reader.nextSequence != end {
            switch try reader.next() {
            case .record(let record): try apply(record, of: reader, to: &outcome)
            case .end(let tornBytes):
                if let end { throw reader.damage("records \(reader.nextSequence) to \(end - 1) are missing") }
                outcome.tornBytes = tornBytes
                break reading
            }
        }
        outcome.offset = reader.offset
        outcome.nextSequence = reader.nextSequence
    }

    private func apply(_ record: SegmentReader.Record, of reader: SegmentReader, to outcome: inout Outcome) throws {
        let last = outcome.segments.count - 1
        do {
            for item in try RecordItem.decode(record.payload) {
                try outcome.state.apply(item)
                switch item {
                case .hardState: break
                case .entries:
                    outcome.segments[last].highestIndex = max(
                        outcome.segments[last].highestIndex, outcome.state.lastIndex)
                case .reset:
                    for index in outcome.segments.indices { outcome.segments[index].highestIndex = .zero }
                }
            }
        } catch {
            throw RaftLogError.corrupt(reader.path, at: record.offset, "\(error)")
        }
    }

    private func sortSpares(into outcome: inout Outcome) throws {
        for number in try folder.spares() {
            let name = SegmentDirectory.spare(number)
            let isWhole = try folder.open(name, .read).size() == options.segmentBytes
            if isWhole, outcome.spares.count < options.maximumSpareSegments {
                outcome.spares.append(number)
            } else {
                outcome.leftovers.append(name)
            }
        }
    }
}
