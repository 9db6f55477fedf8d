import ApusPrimitives
import ApusRuntime
import ApusStorage

/// The data directory of a device or a node: its queue, settings and models. Disk I/O runs on its own thread.
final class EdgeStorage: Sendable {
    private struct Files {
        let lock: DiskFile
        let queue: DiskQueue
    }

    private static let copyName = "fleet"
    private static let revocationsName: String = "revocations"

    private let installation: Installation
    private let directory: DiskFolder
    private let fingerprint: [UInt8]
    /// Locked only on `thread`, so there is no contention.
    private let files: Locked<Files?>
    private let thread = BlockingQueue("apus.edge.disk")
    private let counts: Locked<(queued: Int, dropped: Int)>

    /// - Parameter fingerprint: identifies the credential. It is saved after the `FleetCopy`.
    init(_ path: String, fingerprint: [UInt8], settings: UplinkSettings) throws(EdgeError) {
        self.fingerprint = fingerprint
        guard !path.isEmpty else { throw EdgeError(.invalid, "the path of the data directory is empty") }
        installation = Self.installation(at: path, disk: settings.disk)
        directory = installation.folder
        do {
            try installation.checkAll()
            let lock = try Self.lock(directory)
            let queue = try DiskQueue(
                in: path, maxBytes: settings.maxQueueBytes, overflow: settings.overflow, disk: settings.disk)
            try installation.add([.constant(Self.copyName), .constant(Self.revocationsName)])
            counts = Locked((queue.count, 0))
            files = Locked(Files(lock: lock, queue: queue))
        } catch let error as InstallationError {
            throw EdgeError(.storage, error.description)
        } catch DiskFolder.Failure.inUse(let owner) {
            throw EdgeError(.storage, "\(path) is in use by process \(owner)")
        } catch DiskFolder.Failure.cannotBeMade {
            throw EdgeError(.storage, "cannot create the directory \(path)")
        } catch {
            throw EdgeError(
                (error as? DiskError)?.isFull == true ? .diskFull : .storage,
                "cannot use \(path): \(ErrorText.describe(error))")
        }
    }

    static func installation(at path: String, disk: Disk) -> Installation {
        Installation(directory: path, advice: "restore the directory from a backup", disk: disk)
    }

    /// On a full disk, locks without writing the process ID, so that the queued reports can still be uploaded.
    private static func lock(_ directory: DiskFolder) throws -> DiskFile {
        do {
            return try directory.open()
        } catch let error as DiskError where error.isFull {
            let file = try DiskFile(directory.file("lock"), .readWrite)
            guard try file.lock() else { throw error }
            return file
        }
    }

    var queued: Int { counts.withLock { $0.queued } }
    var dropped: Int { counts.withLock { $0.dropped } }

    func withQueue<Value: Sendable>(_ body: @escaping @Sendable (DiskQueue) throws -> Value) async throws -> Value {
        try await thread.perform { [self] in
            files.withLock { files in
                Result {
                    guard let queue = files?.queue else { throw EdgeError(.storage, "\(directory.path) is closed") }
                    defer { counts.withLock { $0 = (queue.count, queue.dropped) } }
                    return try body(queue)
                }
            }
        }.get()
    }

    /// Returns the saved copy, or nil if it is missing or damaged. The next tier can send it again.
    ///
    /// A copy with another fingerprint is used only until the next sync. It may have come from a stolen node, with a
    /// generation so high that every genuine offer would be ignored.
    func readCopy() -> FleetOffer? {
        guard var reader = read(Self.copyName), var copy = try? FleetOffer(from: &reader),
            let saved = try? reader.read(raw: reader.remaining)
        else { return nil }
        if !saved.elementsEqual(fingerprint) { copy.generation = 0 }
        return copy
    }

    /// Throws if the list is damaged, because a node without it would accept revoked devices while it is offline.
    func readRevocations() throws(EdgeError) -> RevocationList {
        guard directory.has(Self.revocationsName) else { return RevocationList() }
        guard var reader = read(Self.revocationsName), let list = try? RevocationList(from: &reader) else {
            let signal: String = directory.file(Installation.signal(for: Self.revocationsName))
            throw EdgeError(
                .storage,
                "\(directory.file(Self.revocationsName)) is damaged, or was written by a later release; "
                    + "to fetch the list from a center again, remove the file and create \(signal)")
        }
        return list
    }

    private func read(_ name: String) -> ByteReader? {
        guard let file = try? DiskFile(directory.file(name), .read), var frames = try? FrameReader(file),
            case .frame(let frame) = try? frames.next()
        else { return nil }
        return ByteReader(frame.payload)
    }

    func save(_ copy: FleetCopy, _ revocations: RevocationList) async throws {
        try await withQueue { [installation, fingerprint] _ in
            if revocations.version > 0 || installation.folder.has(Self.revocationsName) {
                try installation.replace(Self.revocationsName, with: DiskFrame.encodeHead(revocations.bytes))
            }
            let bytes: [UInt8] = ByteWriter.bytes(copy.whole.write) + fingerprint
            try installation.replace(Self.copyName, with: DiskFrame.encodeHead(bytes))
        }
    }

    func close() async {
        await thread.perform { [files] in files.withLock { $0 = nil } }
    }
}
