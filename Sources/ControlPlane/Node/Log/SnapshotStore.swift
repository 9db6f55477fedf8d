import ApusPrimitives
import ApusRaft
import ApusStorage

/// Manages the snapshot files in a log's directory, and reserves disk space so that a snapshot fits on a full disk.
final class SnapshotStore: Sendable {
    private struct State {
        var newest: SnapshotMetadata?
        var hasReserve = false
        /// The file name of the unfinished snapshot that is using the reserved disk space. No new space is reserved
        /// until that snapshot is installed or discarded.
        var borrower: String?
    }

    private static let prefix = "snapshot-"
    private static let unfinishedSuffix = ".new"

    private let folder: SegmentDirectory
    private let reserveBytes: Int
    private let onRelease: @Sendable () -> Void
    private let state = Locked(State())

    /// - Parameter onRelease: called when the disk is full and the store gives up its reserved space to finish a
    ///   snapshot. The log must then stop accepting entries until that space can be reserved again.
    init(folder: SegmentDirectory, reserveBytes: Int, onRelease: @escaping @Sendable () -> Void) {
        self.folder = folder
        self.onRelease = onRelease
        self.reserveBytes = reserveBytes
    }

    var newest: SnapshotMetadata? { state.withLock { $0.newest } }

    static func name(_ snapshot: SnapshotMetadata) -> String {
        DiskFolder.name(DiskFolder.name(prefix, snapshot.index.rawValue) + "-", snapshot.term.rawValue)
    }

    /// Returns the file names of complete snapshots, in ascending order.
    func names() throws(DiskError) -> [String] {
        let length = Self.prefix.utf8.count + 33
        return try folder.folder.names().filter { $0.hasPrefix(Self.prefix) && $0.utf8.count == length }
    }

    /// Finds the newest snapshot on disk and records it in `newest`, without modifying any file.
    ///
    /// - Throws: `RaftLogError` `.corrupt`, `DiskError`.
    func recover() throws -> SnapshotMetadata? {
        guard let name = try names().last else { return nil }
        let found = try SnapshotReader(try folder.open(name, .read)).metadata
        guard Self.name(found) == name else {
            throw RaftLogError.corrupt(folder.folder.file(name), at: 0, "the snapshot does not match its file name")
        }
        state.withLock { $0.newest = found }
        return found
    }

    /// Removes the files of snapshots that this node was taking when it crashed.
    func removeUnfinished() throws(DiskError) {
        for name in try folder.folder.names() where name.hasPrefix(Self.prefix) && name.hasSuffix(Self.unfinishedSuffix)
        {
            try folder.folder.remove(name)
        }
    }

    func reader(_ snapshot: SnapshotMetadata) throws -> SnapshotReader {
        guard folder.folder.has(Self.name(snapshot)) else {
            throw RaftLogError(.outdated, "there is no snapshot of entry \(snapshot.index)")
        }
        return try SnapshotReader(try folder.open(Self.name(snapshot), .read))
    }

    /// Creates a snapshot file. Returns nil if there is already a snapshot at this index or a later one.
    func begin(_ snapshot: SnapshotMetadata) throws(DiskError) -> (writer: SnapshotFileWriter, name: String)? {
        guard isNew(snapshot) else { return nil }
        let name = Self.name(snapshot) + Self.unfinishedSuffix
        var writer: SnapshotFileWriter?
        do throws(DiskError) {
            try usingReserve(for: name) { () throws(DiskError) in
                writer = try SnapshotFileWriter(snapshot, source: nil, to: try folder.open(name, .replace))
            }
        } catch {
            giveBackReserve(of: name)
            throw error
        }
        return writer.map { ($0, name) }
    }

    func resumePartial() throws(DiskError) -> SnapshotFileWriter? {
        guard folder.folder.has(SegmentDirectory.partialSnapshot) else { return nil }
        return try SnapshotFileWriter(resuming: try folder.open(SegmentDirectory.partialSnapshot, .readWrite))
    }

    func beginPartial(_ snapshot: SnapshotMetadata, source: NodeID) throws(DiskError) -> SnapshotFileWriter {
        try SnapshotFileWriter(
            snapshot, source: source, to: try folder.open(SegmentDirectory.partialSnapshot, .replace))
    }

    /// Renames a finished temporary file to its snapshot name. Returns false if a snapshot at least as new exists.
    func install(_ snapshot: SnapshotMetadata, from name: String) throws(DiskError) -> Bool {
        defer { giveBackReserve(of: name) }
        guard isNew(snapshot) else {
            try folder.folder.remove(name)
            return false
        }
        try folder.folder.move(name, to: Self.name(snapshot))
        try folder.folder.sync()
        try folder.installation.add([.constant(Self.name(snapshot))])
        return state.withLock { state in
            if let newest = state.newest, newest.index >= snapshot.index { return false }
            state.newest = snapshot
            return true
        }
    }

    func discard(_ name: String) throws(DiskError) {
        defer { giveBackReserve(of: name) }
        try folder.folder.remove(name)
    }

    func remove(keeping used: [SnapshotMetadata]) throws(DiskError) {
        let kept = (used + [newest].compactMap { $0 }).map(Self.name)
        // Never delete the most recent file (`dropLast`). It may be so new that `newest` does not refer to it yet.
        try folder.installation.remove(try names().dropLast().filter { !kept.contains($0) })
    }

    private func isNew(_ snapshot: SnapshotMetadata) -> Bool {
        newest.map { $0.index < snapshot.index } ?? true
    }

    var hasReserve: Bool { reserveBytes == 0 || state.withLock { $0.hasReserve } }

    func prepareReserve() throws(DiskError) {
        if hasReserve { return }
        guard state.withLock({ $0.borrower }) == nil else {
            throw DiskError.full("set aside", folder.folder.file(SegmentDirectory.reserve))
        }
        do throws(DiskError) {
            let file = try folder.open(SegmentDirectory.reserve, .readWrite)
            if try file.size() > reserveBytes { try file.truncate(to: reserveBytes) }
            try file.allocate(reserveBytes)
        } catch {
            try folder.folder.remove(SegmentDirectory.reserve)
            throw error
        }
        state.withLock { $0.hasReserve = true }
    }

    /// Runs `body`, which writes to the snapshot file `name`. If the disk is full, frees the reserved space and runs
    /// `body` again: the snapshot has to succeed, because the log's space can be reclaimed only after a snapshot.
    func usingReserve(for name: String, _ body: () throws(DiskError) -> Void) throws(DiskError) {
        do throws(DiskError) {
            try body()
        } catch {
            guard error.isFull, try releaseReserve(to: name) else { throw error }
            onRelease()
            try body()
        }
    }

    /// Frees disk space for the snapshot `name` by deleting the reserve, a placeholder file that is kept for when the
    /// disk is full. Returns false if there is no reserve.
    private func releaseReserve(to name: String) throws(DiskError) -> Bool {
        let had = state.withLock { state in
            guard state.hasReserve else { return false }
            state.hasReserve = false
            state.borrower = name
            return true
        }
        if had { try folder.folder.remove(SegmentDirectory.reserve) }
        return had
    }

    private func giveBackReserve(of name: String) {
        state.withLock { state in
            if state.borrower == name { state.borrower = nil }
        }
    }
}
