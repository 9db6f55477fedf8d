import ApusStorage
package import Foundation

/// A file in the data directory that records the use of a server, so that a start which has lost the server's variable does not
/// continue on empty or outdated files. The operator gives the server up by deleting the file.
package struct ServerNote: Sendable {
    package enum Kind: String, CaseIterable, Sendable {
        case database = "postgresql"
        case broker = "rabbitmq"
        case controlPlane = "control_plane"
    }

    private let kind: Kind
    private let layout: DataLayout
    private let directory: URL
    private let path: String

    package init(_ kind: Kind, of layout: DataLayout, in directory: URL) {
        self.kind = kind
        self.layout = layout
        self.directory = directory
        // Applications on PostgreSQL may share a working directory.
        path = directory.appending(path: layout.identifier("uses_\(kind.rawValue)")).path
    }

    /// The description of the recorded server, or nil if there is no note.
    var server: String? { lines?.first }

    private var lines: [String]? { (try? String(contentsOfFile: path, encoding: .utf8))?.components(separatedBy: "\n") }

    /// Returns whether the recorded database was dropped and created again, which is no accident of an address or a disk.
    ///
    /// A server numbers its objects in rising order, whereas one that has lost its disk begins anew.
    func isReplaced(at location: DataLocation, by databaseID: Int) -> Bool {
        guard let lines, lines.count == 2, let recorded = Int(lines[1]) else { return false }
        return lines[0] == location.description && databaseID > recorded
    }

    /// Records a server by a description without its password. A process on PostgreSQL needs no disk, so a failure is ignored.
    func write(_ description: String, databaseID: Int? = nil) {
        let new: [String] = [description] + (databaseID.map { [String($0)] } ?? [])
        guard lines != new else { return }
        try? DataDirectory.create(directory)
        try? DiskFolder.replace(fileAt: path, with: Array(new.joined(separator: "\n").utf8))
    }

    func remove() throws {
        if server != nil { try FileManager.default.removeItem(atPath: path) }
    }

    /// Throws `AppError` if there is a note. Call it if the server's variable is not set.
    package func checkIsAbsent() throws {
        guard let server else { return }
        let (contents, setting): (String, String) =
            switch kind {
            case .database: ("data", layout.terms.databaseSetting)
            case .broker: ("events", layout.terms.brokerSetting)
            case .controlPlane: ("settings and locks", layout.terms.controlPlaneSetting)
            }
        throw AppError(
            "the \(layout.terms.deployment) of \(directory.path) has its \(contents) in \(server); set \(setting); "
                + "or, to start without what is there, delete \(path)")
    }

    /// Returns the error for a database without data, although this note names `server`.
    func emptyDatabaseError(at location: DataLocation, insteadOf server: String) -> AppError {
        AppError(
            "\(layout.terms.databaseSetting): \(location) is empty, but the \(layout.terms.deployment) of "
                + "\(directory.path) had its data in \(server); correct the address, or restore a backup with "
                + "`\(layout.application) restore`; or, to start empty, delete \(path)")
    }
}

extension RuntimeSettings {
    /// Throws `AppError` if an earlier start had a server that these settings lack.
    ///
    /// An application with its engines on PostgreSQL has this record there: see `EngineTransfer`.
    func checkServerNotes(_ kinds: [ServerNote.Kind], of layout: DataLayout) throws {
        guard !usesPostgresEngines else { return }
        // A file that a move has left leads to the server, so `DataStartup` decides when it has opened the files.
        let hasFiles: Bool = layout.schemas.contains { DiskFolder(path: data.directory.path).has($0.fileName()) }
        for kind in kinds {
            let isLacking: Bool =
                switch kind {
                case .database: data.database == nil && !hasFiles
                case .broker: broker == nil
                case .controlPlane: controlPlane == nil
                }
            if isLacking { try ServerNote(kind, of: layout, in: data.directory).checkIsAbsent() }
        }
    }

    /// Records the servers of a process that has opened its data.
    func writeServerNotes(of layout: DataLayout, opened: AppData) {
        func write(_ kind: ServerNote.Kind, _ description: String) {
            ServerNote(kind, of: layout, in: data.directory).write(description)
        }
        if usesPostgresEngines {
            let note = ServerNote(.database, of: layout, in: data.directory)
            return note.write(data.location.description, databaseID: opened.databaseID)
        }
        // A move may have taken the databases from the server back to this directory.
        let location: DataLocation? = instances.flatMap { opened.databases(of: $0.component) }.first?.location
        if data.database != nil, let location, case .server = location { write(.database, location.description) }
        if broker != nil { write(.broker, "RabbitMQ") }
        if controlPlane != nil, !hasTemporaryControlPlane { write(.controlPlane, "a control plane") }
    }
}
