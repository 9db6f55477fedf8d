import ApusStorage

/// The file layout of a durable store's directory.
///
/// `lock` is held while the store is open. `snapshot` is the state up to some command. The segment `log-<index>` has
/// the commands from that hexadecimal index up to the next segment, and begins with an empty batch that identifies it.
struct LogDirectory: Sendable {
    static let snapshot = "snapshot"
    static let unfinishedSnapshot = "snapshot.new"
    private static let segmentPrefix = "log-"

    let installation: Installation

    init(path: String, disk: Disk) {
        installation = Installation(
            directory: path, advice: "restore the directory from a backup", wayOut: .newDirectory, disk: disk)
    }

    var folder: DiskFolder { installation.folder }
    var path: String { folder.path }
    var snapshotPath: String { folder.file(Self.snapshot) }
    var unfinishedSnapshotPath: String { folder.file(Self.unfinishedSnapshot) }

    static func segment(_ index: UInt64) -> String {
        DiskFolder.name(segmentPrefix, index)
    }

    func segmentPath(_ index: UInt64) -> String {
        folder.file(Self.segment(index))
    }

    /// - Returns: the lock, which must be kept while the directory is in use.
    func open() throws -> DiskFile {
        do {
            try installation.checkAll()
            let lock = try folder.open()
            try folder.remove(Self.unfinishedSnapshot)
            return lock
        } catch let error as InstallationError {
            throw CoordinationError(.corrupt, error.description)
        } catch DiskFolder.Failure.inUse(let owner) {
            throw CoordinationError(.locked, "the directory \(path) is in use by process \(owner)")
        } catch DiskFolder.Failure.cannotBeMade(let cause) {
            throw CoordinationError(.invalidRequest, "cannot create the directory \(path)", cause: cause)
        }
    }

    /// Returns the first index of each log segment, ascending.
    func segments() throws(DiskError) -> [UInt64] {
        try folder.numbers(Self.segmentPrefix)
    }

    /// Adds all files to the installation's record, at the end of startup.
    func recordAll() throws(DiskError) {
        try installation.recordAll(try segments().map { .log(Self.segment($0)) } + [.constant(Self.snapshot)])
    }

    func hasSnapshot() -> Bool {
        folder.has(Self.snapshot)
    }
}
