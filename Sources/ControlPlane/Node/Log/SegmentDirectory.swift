import ApusStorage

/// The file names in a log's directory.
///
/// The file `lock` is locked while the log is open. `wal-<number>` files are segments, `spare-<number>` files are
/// preallocated future segments, and `snapshot-<index>-<term>` files are snapshots. `snapshot.partial` is a snapshot
/// that is being received, and `reserve` occupies space that is freed for a snapshot when the disk is full.
struct SegmentDirectory: Sendable {
    static let partialSnapshot = "snapshot.partial"
    static let reserve = "reserve"
    private static let segmentPrefix = "wal-"
    private static let sparePrefix = "spare-"

    let installation: Installation
    let folder: DiskFolder
    let disk: Disk

    init(path: String, disk: Disk) {
        // `Installation` keeps a list of the directory's files, and prevents startup if one is missing. Without that
        // check, a node that lost a file could silently forget votes or entries that it has acknowledged.
        installation = Installation(
            directory: path, advice: "replace the node, or restore the cluster from a snapshot",
            wayOut: .newDirectory, disk: disk)
        folder = installation.folder
        self.disk = disk
    }

    static func segment(_ number: UInt64) -> String { DiskFolder.name(segmentPrefix, number) }
    static func spare(_ number: UInt64) -> String { DiskFolder.name(sparePrefix, number) }

    static func part(ofSegment number: UInt64) -> Installation.Part {
        .log(segment(number), headBytes: SegmentHeader.identifyingBytes)
    }

    func open(_ name: String, _ access: DiskFile.Access) throws(DiskError) -> DiskFile {
        try DiskFile(folder.file(name), access, disk: disk)
    }

    func segments() throws(DiskError) -> [UInt64] { try folder.numbers(Self.segmentPrefix) }
    func spares() throws(DiskError) -> [UInt64] { try folder.numbers(Self.sparePrefix) }

    /// Locks the directory. Keep the returned file for as long as the directory is in use.
    func lock() throws -> DiskFile {
        do {
            try installation.checkAll()
            return try folder.open()
        } catch let error as InstallationError {
            throw RaftLogError(.corrupt, error.description)
        } catch DiskFolder.Failure.inUse(let owner) {
            throw RaftLogError(.locked, "the directory \(folder.path) is in use by process \(owner)")
        } catch DiskFolder.Failure.cannotBeMade(let cause) {
            throw RaftLogError(.failed, "cannot create the directory \(folder.path)", cause: cause)
        }
    }
}
