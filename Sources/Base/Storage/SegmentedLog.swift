import ApusPrimitives

/// An append-only log in numbered files, used by one thread.
///
/// Each segment begins with a checkpoint of its owner's state, so a start reads only the last one, and any other can be
/// removed. Space is reserved before the owner changes its state, so a full disk rejects a change and breaks nothing.
package final class SegmentedLog {
    /// Where a frame begins. Byte 0 is a segment's checkpoint.
    package struct Position: Hashable, Sendable {
        package var segment: Int
        package var byte: Int

        package init(segment: Int, byte: Int = 0) {
            (self.segment, self.byte) = (segment, byte)
        }
    }

    /// Synced data is corrupt.
    package struct Damage: Error, CustomStringConvertible {
        package let description: String
    }

    package typealias Visitor = (_ payload: ArraySlice<UInt8>, Position) throws -> Void

    private static let readBytes = 128 * 1024

    private let installation: Installation
    private let directory: DiskFolder
    private let prefix: String
    private let disk: Disk
    private var file: DiskFile
    private var syncedBytes = 0
    private var reservedBytes = 0
    private var checkpointBytes = 0
    /// The position of the next frame.
    package private(set) var end: Position

    /// Opens the log, passes each frame of the last segment to `replay`, and truncates a torn write.
    ///
    /// - Parameters:
    ///   - installation: records each new segment. The owner checks it before, and records `parts` afterwards.
    ///   - checkpoint: the first frame of a new log, used if there is none with this prefix.
    /// - Throws: `DiskError`, `Damage`.
    package init(in installation: Installation, prefix: String, checkpoint: [UInt8], replay: Visitor) throws {
        self.installation = installation
        self.prefix = prefix
        directory = installation.folder
        disk = installation.folder.disk
        let last = try directory.numbers(prefix).last
        let name = DiskFolder.name(prefix, last ?? 0)
        if last == nil {
            try Self.draft(DiskFrame.encodeHead(checkpoint), in: directory, disk: disk)
            try directory.move(Self.draftName, to: name)
        }
        end = Position(segment: Int(clamping: last ?? 0))
        file = try DiskFile(directory.file(name), .readWrite, disk: disk)
        try recover(replay)
        // A killed process may have left the file and the directory unsynced.
        try sync()
        try directory.sync()
    }

    /// Returns the segments of all logs whose names begin with `prefix`.
    package static func parts(in folder: DiskFolder, prefix: String) throws(DiskError) -> [Installation.Part] {
        try folder.names().filter { $0.hasPrefix(prefix) && $0.suffix(16).allSatisfy(\.isHexDigit) }.map { .log($0) }
    }

    package func has(segment: Int) -> Bool { directory.has(name(segment)) }

    package var bytesSinceCheckpoint: Int { end.byte - checkpointBytes }
    package var isSynced: Bool { syncedBytes == end.byte }

    /// Reserves space for a frame with a payload of `bytes`, and `ahead` more if the file must grow. It writes zeros
    /// rather than allocating, so that a later sync has no metadata to write.
    package func reserve(_ bytes: Int, ahead: Int) throws(DiskError) {
        let missing = end.byte + DiskFrame.headerBytes + bytes + DiskFrame.alignment - reservedBytes
        guard missing > 0 else { return }
        try file.write([UInt8](repeating: 0, count: missing + ahead), at: reservedBytes)
        reservedBytes += missing + ahead
    }

    /// Appends a frame. Its index is the synced length, which lets recovery distinguish corruption from a torn write.
    package func append(_ payload: [UInt8]) throws(DiskError) {
        let frame = DiskFrame.encode(payload, index: UInt64(syncedBytes))
        try file.write(frame, at: end.byte)
        end.byte += frame.count
        reservedBytes = max(reservedBytes, end.byte)
    }

    package func sync() throws(DiskError) {
        guard !isSynced else { return }
        try file.sync()
        syncedBytes = end.byte
    }

    /// Begins the next segment, with `spare` bytes reserved. After an error that `isFull`, the old one stays in use.
    package func roll(checkpoint: [UInt8], spare: Int) throws(DiskError) {
        let frame = DiskFrame.encodeHead(checkpoint)
        try Self.draft(frame + [UInt8](repeating: 0, count: spare), in: directory, disk: disk)
        try file.truncate(to: end.byte)
        reservedBytes = end.byte
        try file.sync()
        try directory.move(Self.draftName, to: name(end.segment + 1))
        try directory.sync()
        end = Position(segment: end.segment + 1, byte: frame.count)
        file = try DiskFile(directory.file(name(end.segment)), .readWrite, disk: disk)
        (syncedBytes, checkpointBytes, reservedBytes) = (frame.count, frame.count, frame.count + spare)
        try installation.add([.log(name(end.segment))])
    }

    /// Removes the segments that are not the last and no longer needed.
    package func removeSegments(where isObsolete: (Int) -> Bool) throws(DiskError) {
        let older = try directory.numbers(prefix).map(Int.init(clamping:)).filter { $0 < end.segment }
        try installation.remove(older.filter(isObsolete).map(name))
    }

    /// Visits the frame at `start`, and unless `alone` those after it within 128 KiB.
    ///
    /// - Returns: the position at which to continue.
    /// - Throws: `DiskError`, `Damage`.
    package func read(from start: Position, alone: Bool = false, _ visit: Visitor) throws -> Position {
        guard start != end else { return end }
        let isLast = start.segment == end.segment
        guard isLast || has(segment: start.segment) else { throw damage(at: start, "the file is missing") }
        let source = isLast ? file : try DiskFile(directory.file(name(start.segment)), .read)
        let left = try (isLast ? end.byte : source.size()) - start.byte
        guard left != 0 else { return Position(segment: start.segment + 1) }
        let wanted = alone ? DiskFrame.headerBytes : Self.readBytes
        var bytes = try source.read(at: start.byte, count: min(max(left, 0), wanted))
        if let first = DiskFrame.header(of: bytes[...]), first.frameBytes > bytes.count {
            bytes = try source.read(at: start.byte, count: first.frameBytes)
        }
        let next = try visitFrames(bytes, from: start, visit)
        guard next != start else { throw damage(at: start) }
        return next
    }

    package func damage(at position: Position, _ reason: String = "wrong checksum") -> Damage {
        Damage(description: "\(directory.file(name(position.segment))) is damaged at byte \(position.byte): \(reason)")
    }

    private func visitFrames(_ bytes: [UInt8], from start: Position, _ visit: Visitor) throws -> Position {
        var (rest, position) = (bytes[...], start)
        while let header = DiskFrame.header(of: rest), header.frameBytes <= rest.count {
            let payload = rest.dropFirst(DiskFrame.headerBytes).prefix(header.length)
            guard CRC32C.checksum(payload) == header.checksum else { break }
            do {
                try visit(payload, position)
            } catch let malformed as ByteReader.Malformed {
                throw damage(at: position, "expected \(malformed.expected)")
            }
            rest = rest.dropFirst(header.frameBytes)
            position.byte += header.frameBytes
        }
        return position
    }

    private func recover(_ replay: Visitor) throws {
        let bytes = try file.read(at: 0, count: file.size())
        end = try visitFrames(bytes, from: end, replay)
        guard end.byte > 0, let checkpoint = DiskFrame.header(of: bytes[...]) else { throw damage(at: end) }
        (checkpointBytes, reservedBytes) = (checkpoint.frameBytes, bytes.count)
        let rest = bytes[end.byte...]
        guard !rest.withUnsafeBytes(DiskSectors.isZero) else { return }
        guard Self.isTorn(rest) else { throw damage(at: end) }
        try file.truncate(to: end.byte)
        reservedBytes = end.byte
    }

    /// A torn write ends early or lacks a sector, and no later frame records it as synced.
    private static func isTorn(_ rest: ArraySlice<UInt8>) -> Bool {
        let length = DiskFrame.header(of: rest)?.frameBytes ?? DiskFrame.headerBytes
        guard length <= rest.count else { return true }
        return rest.prefix(length).withUnsafeBytes { DiskSectors.zeros(in: $0, at: rest.startIndex) > 0 }
            && !stride(from: rest.startIndex + length, to: rest.endIndex, by: DiskFrame.alignment).contains {
                DiskFrame.header(of: rest[$0...]).map { $0.index > rest.startIndex } ?? false
            }
    }

    private static let draftName = "draft"

    /// Writes a segment under a temporary name, so that it gets its own only once its checkpoint is durable.
    private static func draft(_ bytes: [UInt8], in folder: DiskFolder, disk: Disk) throws(DiskError) {
        try folder.remove(draftName)
        let draft = try DiskFile(folder.file(draftName), .replace, disk: disk)
        try draft.write(bytes, at: 0)
        try draft.sync()
    }

    private func name(_ segment: Int) -> String { DiskFolder.name(prefix, UInt64(segment)) }
}
