import ApusStorage

/// The names of what a durable store keeps in its folder.
///
/// `lock` is held while the store is open. `snapshot` is the state up to some command; `log-<index>` has the commands
/// from that index on, in hexadecimal, until the next such file begins. Each begins with a batch
/// without commands, which identifies the file.
struct LogFolder: Sendable {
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

    /// - Returns: the lock, to be kept for as long as the folder is used.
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

    /// The first indexes of the log's files, ascending.
    func segments() throws(DiskError) -> [UInt64] {
        try folder.numbers(Self.segmentPrefix)
    }

    /// Records all files, at the end of a start.
    func recordAll() throws(DiskError) {
        try installation.recordAll(try segments().map { .log(Self.segment($0)) } + [.constant(Self.snapshot)])
    }

    func hasSnapshot() -> Bool {
        folder.has(Self.snapshot)
    }
}
