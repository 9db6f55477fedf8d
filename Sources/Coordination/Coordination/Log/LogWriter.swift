import ApusStorage

/// Appends batches to the log, and rotates segments for snapshots. Only the log thread may use it.
struct LogWriter {
    let folder: LogDirectory
    private let disk: Disk
    private var file: DiskFile
    private var fileBytes: Int
    private var segment: UInt64
    private var olderSegments: [UInt64]
    private(set) var nextIndex: UInt64
    private(set) var bytesSinceSnapshot: Int

    init(_ recovered: LogRecovery.Outcome, in folder: LogDirectory, disk: Disk) throws(DiskError) {
        self.folder = folder
        self.disk = disk
        file = try DiskFile(folder.segmentPath(recovered.segment), .readWrite, disk: disk)
        fileBytes = recovered.segmentBytes
        segment = recovered.segment
        olderSegments = recovered.olderSegments
        nextIndex = recovered.nextIndex
        bytesSinceSnapshot = recovered.logBytes
        do throws(DiskError) {
            if fileBytes == 0 { fileBytes = try writeHead(to: file) }
        } catch {
            // On a full disk the store still opens to serve reads. Its first batch then serves as the file's header.
            guard error.isFull else { throw error }
            try file.truncate(to: 0)
        }
        try file.sync()
        try folder.folder.sync()
        try folder.recordAll()
    }

    /// - Returns: the length of the file.
    private func writeHead(to file: DiskFile) throws(DiskError) -> Int {
        let head = LogBatch.head(firstIndex: nextIndex)
        try file.write(head, at: 0)
        return head.count
    }

    /// The reason why a batch could not be written.
    enum Failure: Error {
        /// The disk is full; the log is unchanged.
        case full(DiskError)
        /// The state on disk is unknown, so nothing more may be appended.
        case fatal(DiskError)
    }

    mutating func append(_ batch: LogBatch) throws(Failure) {
        let frame = batch.frame
        do throws(DiskError) {
            try file.write(frame, at: fileBytes)
        } catch {
            do throws(DiskError) { try file.truncate(to: fileBytes) } catch { throw .fatal(error) }
            throw error.isFull ? .full(error) : .fatal(error)
        }
        // A failed sync is fatal: the kernel may mark the lost pages clean, so a retry would falsely succeed.
        do throws(DiskError) { try file.sync() } catch { throw .fatal(error) }
        fileBytes += frame.count
        bytesSinceSnapshot += frame.count
        nextIndex += batch.count
    }

    /// The segments that a snapshot makes obsolete.
    struct Rotation {
        /// The index of the last command in these segments.
        let lastIndex: UInt64
        let segments: [UInt64]
    }

    /// Starts a new segment, so that the older ones can be dropped once a snapshot of the current state is durable.
    mutating func rotate() throws(DiskError) -> Rotation {
        if nextIndex > segment {
            let next = try DiskFile(folder.segmentPath(nextIndex), .replace, disk: disk)
            let headBytes: Int
            do throws(DiskError) {
                headBytes = try writeHead(to: next)
                try next.sync()
                try folder.folder.sync()
            } catch {
                // Remove the new segment, as appends continue in the old one, and only the last may have a torn write.
                try folder.folder.remove(LogDirectory.segment(nextIndex))
                throw error
            }
            file = next
            fileBytes = headBytes
            olderSegments.append(segment)
            segment = nextIndex
            try folder.installation.add([.log(LogDirectory.segment(segment))])
        }
        bytesSinceSnapshot = 0
        return Rotation(lastIndex: nextIndex - 1, segments: olderSegments)
    }

    mutating func drop(_ rotation: Rotation) throws {
        try folder.installation.remove(rotation.segments.map(LogDirectory.segment))
        olderSegments.removeAll(where: rotation.segments.contains)
    }

    /// Delays the next snapshot until the log has grown by the threshold again.
    mutating func postponeSnapshot() {
        bytesSinceSnapshot = 0
    }
}
