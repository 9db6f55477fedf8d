import ApusPrimitives
import ApusRaft
import ApusStorage

/// Appends records to the log's segment files, starts new segments and drops old ones. Only the log's thread uses it.
struct SegmentWriter {
    /// A block of zeros, used to fill the file ahead of the write position. A record then overwrites existing blocks,
    /// so its sync need not update file metadata. The zeros also help recovery: if a crash interrupts a write, the
    /// missing bytes read as zero, which identifies the record as incomplete.
    private static let zeros = [UInt8](repeating: 0, count: 1 << 20)

    private struct Old {
        let number: UInt64
        /// An upper bound on the indexes of the segment's entries.
        var highestIndex: LogIndex
    }

    private struct Current {
        let file: DiskFile
        let number: UInt64
        let salt: UInt64
        let bytes: Int
        var offset = SegmentHeader.bytes
        /// The offset up to which the file has been pre-filled with zeros and synced.
        var zeroEnd: Int
        var highestIndex = LogIndex.zero
    }

    private let folder: SegmentDirectory
    private let options: RaftLogOptions
    private var current: Current
    private var nextSequence: UInt64
    private var old: [Old]
    private var spares: [UInt64]

    var hasSpare: Bool { !spares.isEmpty }

    /// Opens the log for appending where the recovery ended, and syncs the recovered data to disk.
    init(_ recovered: SegmentRecovery.Outcome, in folder: SegmentDirectory, options: RaftLogOptions) throws(DiskError) {
        self.folder = folder
        self.options = options
        spares = recovered.spares
        old = recovered.segments.dropLast().map { Old(number: $0.number, highestIndex: $0.highestIndex) }
        nextSequence = recovered.nextSequence
        if let last = recovered.segments.last {
            let file = try folder.open(SegmentDirectory.segment(last.number), .readWrite)
            let bytes = try file.size()
            let zeroEnd = min(recovered.offset + Self.zeros.count, bytes)
            try Self.writeZeros(to: file, from: recovered.offset, upTo: zeroEnd)
            try file.sync()
            try folder.folder.sync()
            current = Current(
                file: file, number: last.number, salt: last.salt, bytes: bytes, offset: recovered.offset,
                zeroEnd: zeroEnd, highestIndex: last.highestIndex)
        } else {
            current = try Self.begin(
                1, bytes: options.segmentBytes, sequence: nextSequence, after: LogPosition(),
                in: spares.popLast(), of: folder)
        }
    }

    /// Fills in the record's header, writes the record and syncs the file.
    ///
    /// - Parameters:
    ///   - position: The log's hard state and last entry before this record, for the header of a new segment.
    ///   - highestIndex: The highest entry index in the record.
    /// - Throws: `DiskError`. If the disk is full, the log is unchanged and the call may be retried. After any other
    ///   error, the log's state on disk is unknown.
    mutating func append(
        _ record: inout RecordBuffer, after position: LogPosition, highestIndex: LogIndex
    ) throws(DiskError) {
        let most = record.count + SegmentRecord.alignment
        if current.offset + most > current.bytes { try rotate(forRecord: most, after: position) }
        if current.offset + most > current.zeroEnd {
            current.zeroEnd = try writeZeros(upTo: current.offset + most + Self.zeros.count)
            try current.file.sync()
        }
        SegmentRecord.seal(&record, sequence: nextSequence, salt: current.salt, offset: current.offset)
        let (file, offset) = (current.file, current.offset)
        try file.write(record.writer.bytes, at: offset)
        let end = offset + record.count
        // The file is pre-filled with zeros, so that recovery can recognize a torn write. If few zeros are left, write
        // more now: the sync below then covers both the record and the new zeros.
        let isNear = current.zeroEnd - end < Self.zeros.count / 2
        let zeroEnd = isNear ? try writeZeros(upTo: current.zeroEnd + Self.zeros.count) : current.zeroEnd
        try file.sync()
        current.offset = end
        current.zeroEnd = zeroEnd
        current.highestIndex = max(current.highestIndex, highestIndex)
        nextSequence += 1
    }

    private func writeZeros(upTo wanted: Int) throws(DiskError) -> Int {
        let end = min(wanted, current.bytes)
        try Self.writeZeros(to: current.file, from: current.zeroEnd, upTo: end)
        return end
    }

    private static func writeZeros(to file: DiskFile, from start: Int, upTo end: Int) throws(DiskError) {
        var start = start
        while start < end {
            let count = min(zeros.count, end - start)
            let result = zeros.withUnsafeBytes { zeros in
                Result { () throws(DiskError) in
                    try file.write(UnsafeRawBufferPointer(rebasing: zeros[..<count]), at: start)
                }
            }
            try result.get()
            start += count
        }
    }

    private mutating func rotate(forRecord record: Int, after position: LogPosition) throws(DiskError) {
        let next = try Self.begin(
            current.number + 1, bytes: max(options.segmentBytes, SegmentHeader.bytes + record), sequence: nextSequence,
            after: position, in: spares.last, of: folder)
        _ = spares.popLast()
        old.append(Old(number: current.number, highestIndex: current.highestIndex))
        current = next
        try folder.installation.add([SegmentDirectory.part(ofSegment: next.number)])
    }

    /// Creates segment `number`, from a preallocated file if there is one. The file keeps a temporary name until the
    /// segment header is on disk.
    private static func begin(
        _ number: UInt64, bytes: Int, sequence: UInt64, after position: LogPosition,
        in spare: UInt64?, of folder: SegmentDirectory
    ) throws(DiskError) -> Current {
        let name = SegmentDirectory.spare(spare ?? number)
        let file = try folder.open(name, .readWrite)
        try file.allocate(bytes)
        let header = SegmentHeader(
            number: number, salt: .random(in: 0...UInt64.max), firstSequence: sequence, position: position)
        try file.write(header.encoded(), at: 0)
        let size = try file.size()
        let zeroEnd = min(SegmentHeader.bytes + zeros.count, size)
        try writeZeros(to: file, from: SegmentHeader.bytes, upTo: zeroEnd)
        try file.sync()
        try folder.folder.move(name, to: SegmentDirectory.segment(number))
        try folder.folder.sync()
        return Current(file: file, number: number, salt: header.salt, bytes: size, zeroEnd: zeroEnd)
    }

    /// Allocates a spare segment if there is none. Throws if the disk is full.
    mutating func prepareSpare() throws(DiskError) {
        guard spares.isEmpty else { return }
        let number = current.number + 1
        let name = SegmentDirectory.spare(number)
        do throws(DiskError) {
            try folder.open(name, .readWrite).allocate(options.segmentBytes)
        } catch {
            try folder.folder.remove(name)
            throw error
        }
        spares.append(number)
    }

    /// Recycles or deletes the oldest segments that have no entry after `index`.
    mutating func drop(through index: LogIndex) throws(DiskError) {
        let dropped = old.prefix { $0.highestIndex <= index }
        if dropped.isEmpty { return }
        try folder.installation.forget(dropped.map { SegmentDirectory.segment($0.number) })
        var recycled: [UInt64] = []
        for segment in dropped {
            let name = SegmentDirectory.segment(segment.number)
            let isUsual = try folder.open(name, .read).size() == options.segmentBytes
            let hasRoom = spares.count + recycled.count < options.maximumSpareSegments
            if isUsual, hasRoom, !spares.contains(segment.number) {
                try folder.folder.move(name, to: SegmentDirectory.spare(segment.number))
                recycled.append(segment.number)
            } else {
                try folder.folder.remove(name)
            }
        }
        // Sync the renames before a file is reused. Otherwise a crash could leave new data under an old segment name.
        try folder.folder.sync()
        old.removeFirst(dropped.count)
        spares += recycled
    }

    /// Marks all earlier segments as obsolete, so that `drop` can remove them. Call it after writing a record that
    /// resets the log to a snapshot. The same record may also hold new entries that follow the snapshot.
    ///
    /// - Parameter highestIndex: the index of the last of those new entries, or zero if there are none.
    mutating func forgetOlder(keeping highestIndex: LogIndex) {
        for index in old.indices { old[index].highestIndex = .zero }
        current.highestIndex = highestIndex
    }
}
