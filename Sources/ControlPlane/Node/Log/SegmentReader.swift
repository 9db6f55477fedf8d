import ApusStorage

/// Reads one segment, and distinguishes a torn write from corruption.
///
/// Records are written over zeros, so a crash can leave the last record with zeros in place of some bytes. Such a
/// "torn" record just marks the end of the log. Only the last record of the last segment can be torn. Any other invalid
/// record is corruption. So is a last record whose damage does not look like an unfinished write.
struct SegmentReader {
    let path: String
    let header: SegmentHeader
    private let bytes: [UInt8]
    private(set) var offset = SegmentHeader.bytes
    private(set) var nextSequence: UInt64

    struct Record {
        let payload: ArraySlice<UInt8>
        let offset: Int
    }

    enum Item {
        case record(Record)
        /// No more valid records follow. `tornBytes` is the size of an incomplete write after the last one, or 0.
        case end(tornBytes: Int)
    }

    init(_ file: DiskFile, number: UInt64) throws {
        path = file.path
        header = try Self.header(of: file, number: number)
        bytes = try file.read(at: 0, count: try file.size())
        nextSequence = header.firstSequence
    }

    /// Reads the header of segment `number`. Throws `RaftLogError` if it is corrupt, or `DiskError`.
    static func header(of file: DiskFile, number: UInt64) throws -> SegmentHeader {
        guard let header = SegmentHeader(decoding: try file.read(at: 0, count: SegmentHeader.bytes)),
            header.number == number
        else { throw RaftLogError.corrupt(file.path, at: 0, "not the header of segment \(number)") }
        return header
    }

    /// Returns the next record, or the end of the segment. Throws `RaftLogError` if the segment is corrupt.
    mutating func next() throws -> Item {
        guard offset + SegmentRecord.headerBytes <= bytes.count else { return .end(tornBytes: 0) }
        switch try bytes.withUnsafeBytes({ try parseRecord($0) }) {
        case .whole(let header):
            let start = offset + SegmentRecord.headerBytes
            defer {
                offset += header.recordBytes
                nextSequence += 1
            }
            return .record(Record(payload: bytes[start..<start + header.payloadBytes], offset: offset))
        case .torn(let bytes):
            return .end(tornBytes: bytes)
        }
    }

    func damage(_ why: String) -> RaftLogError {
        .corrupt(path, at: offset, why)
    }

    private enum Found {
        case whole(SegmentRecord.Header)
        /// No complete record follows. The value is the size in bytes of a partly written record, or 0 if none exists.
        case torn(Int)
    }

    private func parseRecord(_ all: UnsafeRawBufferPointer) throws -> Found {
        let rest = UnsafeRawBufferPointer(rebasing: all[offset...])
        guard let header = SegmentRecord.header(of: rest, salt: header.salt, offset: offset) else {
            try checkNoRecordFollows(all)
            return .torn(try tornHeaderBytes(rest))
        }
        guard header.sequence == nextSequence, header.recordBytes <= rest.count else {
            throw damage("found record \(header.sequence) instead of \(nextSequence)")
        }
        let record = UnsafeRawBufferPointer(rebasing: rest[..<header.recordBytes])
        if SegmentRecord.isWhole(record, header) { return .whole(header) }
        try checkNoRecordFollows(all)
        guard SegmentRecord.isTorn(record, header, at: offset) else { throw damage("invalid record") }
        return .torn(header.recordBytes)
    }

    /// Examines an invalid record header. Returns 0 if nothing was written there, or the header's size if a crash left
    /// the header partly written. Throws if the header is corrupt.
    private func tornHeaderBytes(_ rest: UnsafeRawBufferPointer) throws -> Int {
        let inSector = UnsafeRawBufferPointer(
            rebasing: rest[..<min(DiskSectors.end(after: offset) - offset, rest.count)])
        if DiskSectors.isZero(inSector) { return 0 }
        // A complete header ends in a nonzero magic byte. In a torn one, that byte and the rest of the sector are zero.
        guard DiskSectors.isZero(UnsafeRawBufferPointer(rebasing: inSector[(SegmentRecord.headerBytes - 1)...])) else {
            throw damage("invalid record")
        }
        return SegmentRecord.headerBytes
    }

    /// Throws if a valid record follows the invalid one at `offset`. Each record is synced before the next is written,
    /// so a crash can damage only the last one, and damage anywhere else is corruption.
    private func checkNoRecordFollows(_ all: UnsafeRawBufferPointer) throws {
        guard !DiskSectors.isZero(UnsafeRawBufferPointer(rebasing: all[offset...])) else { return }
        let starts = stride(
            from: offset + SegmentRecord.alignment, through: all.count - SegmentRecord.headerBytes,
            by: SegmentRecord.alignment)
        for start in starts {
            let rest = UnsafeRawBufferPointer(rebasing: all[start...])
            guard let later = SegmentRecord.header(of: rest, salt: header.salt, offset: start) else { continue }
            throw damage("invalid record, followed by record \(later.sequence) at byte \(start)")
        }
    }
}
