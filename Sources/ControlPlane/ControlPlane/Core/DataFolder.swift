import ApusPrimitives
package import ApusStorage
import ApusText
import Foundation

/// Checks a data directory before a member starts in it. If earlier data seem to exist but cannot be read (on an
/// unmounted disk, say), the member must not start empty, because clients would conclude that their keys are gone.
package struct DataFolder {
    let path: String
    /// The subdirectory of the member's log, named as in etcd.
    static let logName = "member"
    /// The name of a guard file in the log directory. etcd wants to create a directory at that path. So if etcd is
    /// started here by mistake, it fails instead of creating an empty store.
    private static let guardName = "snap"
    private static let guardText = """
        This folder has the data of `apus server`, which etcd cannot read. This file prevents etcd from creating an empty store here.
        To go back to etcd, run `etcdctl snapshot save FILE` while `apus server` runs, then `etcdctl snapshot restore FILE --data-dir NEW`.

        """

    package init(path: String) {
        self.path = path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path
    }

    /// Returns an `Installation`, which records this directory's files in a manifest and later checks that they exist.
    ///
    /// - Parameter wayOut: what the error message tells the operator to do if a missing file cannot be restored: start
    ///   with a new directory, or continue without the file.
    package func installation(wayOut: Installation.WayOut = .newDirectory) -> Installation {
        let advice =
            wayOut == .withoutPart
            ? "restore it from a backup"
            : "mount its disk, replace the member (`apus ctl member remove` and `add`), or use `apus ctl snapshot restore`"
        return Installation(directory: path, advice: advice, wayOut: wayOut)
    }

    /// Checks, without writing anything, that every file and subdirectory in the directory's manifest exists.
    ///
    /// - Throws: `ControlPlaneError` `.badData`, whose message says what to do.
    package func checkParts() throws(ControlPlaneError) {
        try checkIsAccessible()
        do { try installation().checkAll() } catch { throw ControlPlaneError(.badData, ErrorText.describe(error)) }
    }

    /// Adds the member file and the log directory to the directory's manifest. Call it once both exist.
    func recordParts() throws(ControlPlaneError) {
        do { try installation().recordAll([.constant(MemberFile.name), .directory(Self.logName)]) } catch {
            throw ControlPlaneError(.badData, "cannot record the parts of \(path)", cause: error)
        }
    }

    private var logPath: String { "\(path)/\(Self.logName)" }

    private var guardPath: String { "\(logPath)/\(Self.guardName)" }

    /// Creates the log directory, with a guard file that makes etcd fail if it is started on this data directory by
    /// mistake.
    func prepareLogDirectory() throws {
        do {
            try FileManager.default.createDirectory(
                atPath: logPath, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        } catch let error as CocoaError {
            throw DiskError(
                operation: "create", path: logPath, number: (error.underlying as? POSIXError)?.code.rawValue ?? EIO)
        }
        guard Self.isMissing(guardPath) else { return }
        let file = try DiskFile(guardPath, .replace)
        try file.write(Array(Self.guardText.utf8), at: 0)
        try file.sync()
        try DiskFolder(path: logPath).sync()
    }

    /// Checks that an existing member's log is present.
    ///
    /// - Throws: `ControlPlaneError` `.badData`.
    func checkIsWhole() throws(ControlPlaneError) {
        guard try (Self.names(in: logPath) ?? []).isEmpty else {
            // The log is present. Also restore the guard file that keeps etcd out of this directory, if it is missing.
            try? prepareLogDirectory()
            return
        }
        throw ControlPlaneError(
            .badData,
            "\(path) belongs to a member, but its log, \(logPath), is missing: is a disk not mounted? To start with an empty store, "
                + "or to join as a new member, empty the directory \(path)")
    }

    /// Before a new member is created, looks for data from etcd or another member in this directory, its parent and its
    /// subdirectories. Finding any suggests a wrong `--data-dir` or a partly moved data directory.
    ///
    /// - Throws: `ControlPlaneError` `.badData`, whose message says what to do.
    func checkIsFree(for settings: ControlPlaneSettings) throws(ControlPlaneError) {
        if let folder = settings.formerLogFolder,
            try Self.names(in: folder)?.contains(where: { $0.hasSuffix(".wal") }) == true
        {
            throw .etcdDataFound(self, settings, found: folder)
        }
        let names = try Self.names(in: path) ?? []
        if names.contains("proxy") {
            throw ControlPlaneError(
                .badData,
                "\(path) belongs to an etcd proxy, which has no data of its own: connect clients to the cluster, or remove "
                    + "\(path)/proxy to create an empty store")
        }
        if names.contains("wal") || names.contains("snap") { throw .etcdDataFound(self, settings, found: path) }
        if names.contains(Self.logName) {
            let log = try Self.names(in: logPath) ?? []
            if log.contains("wal") || Self.isDirectory(guardPath) { throw .etcdDataFound(self, settings, found: path) }
            guard log.allSatisfy({ $0 == Self.guardName }) else {
                throw ControlPlaneError(
                    .badData,
                    "\(logPath) has a member's log, but \(path)/\(MemberFile.name), which identifies the member, is missing"
                )
            }
        }
        // Call `deletingLastPathComponent` only if the path has a parent, because it crashes on a one-letter path.
        let above =
            path.hasPrefix("/") || path.split(separator: "/").count > 1
            ? (path as NSString).deletingLastPathComponent : ""
        let inner = names.filter { $0 != Self.logName }.map { "\(path)/\($0)" }
        for near in inner + [above.isEmpty ? "." : above] where DataFolder(path: near).hasMember {
            throw ControlPlaneError(
                .badData,
                "\(path) has no data, but \(near) has: use that as --data-dir, or another directory to create an empty store"
            )
        }
    }

    /// Throws if a migration from etcd is unfinished. Call this method only if `path` has no data.
    ///
    /// A migration first moves etcd's data to a directory such as `<path>.etcd`, and then writes the new data to
    /// `path`. If the moved data exists while `path` has no data, the migration stopped halfway.
    ///
    /// - Throws: `ControlPlaneError` `.badData`, whose message says what to do.
    func checkIsCarriedOver(for settings: ControlPlaneSettings) throws(ControlPlaneError) {
        guard let setAside = setAsides.last, Self.isDirectory(DataFolder(path: setAside).guardPath) else { return }
        throw .etcdDataFound(self, settings, found: setAside)
    }

    /// The existing directories `<path>.etcd`, `<path>.etcd2` and so on, to which migrations have moved etcd's data.
    fileprivate var setAsides: [String] { (1...).lazy.map(setAside).prefix { !Self.isMissing($0) } }

    /// The first of the paths `<path>.etcd`, `<path>.etcd2` and so on that does not exist yet.
    fileprivate var nextSetAside: String { setAside(setAsides.count + 1) }

    private func setAside(_ number: Int) -> String { "\(path).etcd\(number == 1 ? "" : "\(number)")" }

    private var hasMember: Bool {
        Self.isDirectory(guardPath) || Self.isDirectory(logPath) && !Self.isMissing("\(path)/\(MemberFile.name)")
    }

    // MARK: File system

    fileprivate var isMountPoint: Bool {
        var (own, above) = (stat(), stat())
        return stat(path, &own) == 0 && stat("\(path)/..", &above) == 0 && own.st_dev != above.st_dev
    }

    /// Lists a directory, or returns nil if it is missing. A symbolic link whose target does not exist throws instead
    /// of counting as missing, because the data may be on a disk that is not mounted.
    private static func names(in folder: String) throws(ControlPlaneError) -> [String]? {
        if isMissing(folder) { return nil }
        do {
            return try DiskFolder(path: folder).names()
        } catch {
            throw ControlPlaneError(.badData, "cannot read the data directory", cause: error)
        }
    }

    private static func isMissing(_ path: String) -> Bool {
        var status = stat()
        return lstat(path, &status) != 0 && (errno == ENOENT || errno == ENOTDIR)
    }

    private static func isDirectory(_ path: String) -> Bool {
        var isFolder: ObjCBool = false
        return FileManager.default.fileExists(atPath: path, isDirectory: &isFolder) && isFolder.boolValue
    }
}

extension ControlPlaneError {
    /// Returns the error for a directory with etcd's data. Its message includes a shell command that migrates the data.
    fileprivate static func etcdDataFound(
        _ folder: DataFolder, _ settings: ControlPlaneSettings, found: String
    ) -> ControlPlaneError {
        let isSetAside = folder.setAsides.contains(found)
        let setAside = isSetAside ? found : folder.nextSetAside
        let database = "\(isSetAside ? found : folder.path)/member/snap/db"
        guard FileManager.default.fileExists(atPath: database) else {
            return ControlPlaneError(
                .badData,
                "\(found) has part of the data of etcd, but the database, \(database), is missing: is a disk not mounted? "
                    + "To create an empty store, use another directory or remove those files")
        }
        // Build the migration command for the error message. It renames etcd's directory, unless that was already done
        // (`isSetAside`), and then restores etcd's database into `folder`. A mount point cannot be renamed (`stays`),
        // so its database is restored into a subdirectory instead.
        let stays = !isSetAside && folder.isMountPoint
        let new = stays ? "\(folder.path)/apus" : folder.path
        var words = [
            "apus", "ctl", "snapshot", "restore", stays ? database : "\(setAside)/member/snap/db",
            "--skip-hash-check", "--data-dir", new,
        ]
        let cluster = settings.initialCluster.map { "\($0.name)=\($0.peerURL)" }.joined(separator: ",")
        let standard = ControlPlaneSettings(dataFolder: "")
        if settings.initialAdvertisePeerURLs != standard.initialAdvertisePeerURLs || settings.initialCluster.count > 1 {
            words += ["--name", settings.name, "--initial-cluster", cluster, "--initial-advertise-peer-urls"]
            words.append(settings.initialAdvertisePeerURLs.joined(separator: ","))
        }
        if settings.clusterToken != standard.clusterToken {
            words += ["--initial-cluster-token", settings.clusterToken]
        }
        var command = words.map(\.quotedForShell).joined(separator: " ")
        if !stays, !isSetAside {
            command = "mv \(folder.path.quotedForShell) \(setAside.quotedForShell) && \(command)"
        }
        return ControlPlaneError(
            .badData,
            "\(found) has the data of etcd, and "
                + (isSetAside
                    ? "\(folder.path) has none: is a disk not mounted?"
                    : "`apus server` does not start with an empty store instead.")
                + " To migrate them"
                + (stays ? " to \(new), the new --data-dir" : "")
                // Some etcd members may lack the latest writes, so all must be restored from the same database file.
                + (settings.initialCluster.count > 1 ? ", using the same database for all members" : "")
                + ", with etcd stopped: \(command)")
    }
}
