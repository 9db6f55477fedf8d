package import ApusCoordination
import ApusPrimitives
import ApusStorage
public import Foundation

/// The directory in which an application keeps its files. All methods throw `AppError`.
public struct DataDirectory: Sendable {
    static let registry: String = "coordination"
    static let messages: String = "messages"

    private let layout: DataLayout
    private let url: URL

    /// Creates the directory if it is missing, accessible only to its owner, and checks that it is writable.
    @discardableResult
    public init(_ layout: DataLayout, at url: URL) throws {
        try self.init(layout, at: url, setting: layout.terms.dataSetting)
    }

    @discardableResult
    init(_ layout: DataLayout, at url: URL, setting: String) throws {
        self.layout = layout
        self.url = url
        do {
            try Self.create(url)
        } catch {
            throw AppError("cannot create \(label): \(Self.reason(error)); see \(setting)", cause: error)
        }
        guard access(url.path, R_OK | W_OK | X_OK) == 0 else {
            let reason = String(cString: strerror(errno))
            throw AppError("\(label) is not writable: \(reason); see \(setting)")
        }
    }

    /// Returns the path of the file that every process locks while it runs on the data directory at `url`.
    public static func lockPath(in url: URL) -> String { url.appending(path: "\(registry)/lock").path }

    /// Returns whether the data directory at `url` has a file with the catalog of partitions.
    public static func hasPartitions(in url: URL) -> Bool {
        DiskFolder(path: url.path).has("\(DataLayout.controlName).db")
    }

    /// Checks that those of the paths that were recorded have not been lost or replaced. Call it before opening them.
    ///
    /// - Parameters:
    ///   - directories: relative paths. The embedded store is in `coordination`.
    ///   - files: the relative paths of files that never change.
    public func check(directories: [String], files: [String] = []) throws {
        try withRecord(directories, files) { try $0.check($1) }
    }

    /// Records those of the paths that exist, so that `check` notices their loss.
    public func record(directories: [String], files: [String] = []) throws {
        try withRecord(directories, files) { try $0.add($1) }
    }

    /// Creates or replaces a file in this directory, atomically and durably. Only its owner can read it.
    public func write(_ bytes: [UInt8], to name: String) throws {
        do {
            try DiskFolder.replace(fileAt: url.appending(path: name).path, with: bytes)
        } catch {
            throw AppError("\(error)", cause: error)
        }
    }

    /// Opens the embedded store, which locks the directory against all other processes.
    package func openStore() throws -> EmbeddedStore {
        do {
            return try EmbeddedStore(directory: url.appending(path: Self.registry).path)
        } catch let error as CoordinationError where error.code == .locked {
            throw inUse(": \(error.message)")
        } catch {
            throw AppError("cannot open the registry: \(ErrorText.describe(error))", cause: error)
        }
    }

    /// Locks the names of this process's instances, and keeps out any process that uses the embedded store.
    ///
    /// Two instances with the same name would take over each other's sagas.
    package func lock(instances: [String]) async throws -> InstanceLocks {
        var locks: [FileLock] = [
            try await lock(Self.lockPath(in: url), isShared: true) { inUse(" with its own registry (process \($0))") }
        ]
        for instance in instances {
            let held = try await lock(url.appending(path: "instances/\(instance).lock").path, isShared: false) {
                AppError(
                    "\(instance) is already running on \(label) (process \($0)); choose another instance with "
                        + layout.terms.instanceSetting)
            }
            locks.append(held)
        }
        return InstanceLocks(locks: Locked(locks))
    }

    /// Keeps out every process of the application.
    func lockExclusively() async throws -> FileLock {
        try await lock(Self.lockPath(in: url), isShared: false) { inUse(" (process \($0))") }
    }

    static func create(_ url: URL) throws {
        try FileManager.default.createDirectory(
            at: url, withIntermediateDirectories: true, attributes: [.posixPermissions: NSNumber(value: 0o700)])
    }

    private var label: String { "the data \(layout.terms.directory) \(url.path(percentEncoded: false))" }

    private func inUse(_ detail: String) -> AppError {
        AppError("another \(layout.terms.deployment) is using \(label)\(detail); stop it, or \(layout.directoryAdvice)")
    }

    private func lock(_ path: String, isShared: Bool, ifHeld: (String) -> AppError) async throws -> FileLock {
        do {
            try Self.create(URL(filePath: path).deletingLastPathComponent())
            return try await FileLock(path, isShared: isShared)
        } catch let held as FileLock.HeldError {
            throw ifHeld(held.owner)
        } catch {
            throw AppError("cannot use \(label): \(ErrorText.describe(error))", cause: error)
        }
    }

    private func withRecord(
        _ directories: [String], _ files: [String], _ body: (Installation, [Installation.Part]) throws -> Void
    ) throws {
        do {
            try body(
                DataRecord(layout, in: url).record, directories.map { .directory($0) } + files.map { .constant($0) })
        } catch {
            throw AppError("\(error)", cause: error)
        }
    }

    /// Returns the system's error message without Foundation's wrapping.
    static func reason(_ error: any Error) -> String {
        let outer = error as NSError
        let inner = (outer.userInfo[NSUnderlyingErrorKey] as? any Error).map { $0 as NSError } ?? outer
        guard inner.domain == NSPOSIXErrorDomain else { return outer.localizedDescription }
        return inner.code == EEXIST ? "it is a file" : String(cString: strerror(Int32(inner.code)))
    }
}

/// The locks that a process holds on a shared data directory, for as long as it keeps this value.
package struct InstanceLocks: Sendable {
    fileprivate let locks: Locked<[FileLock]>

    /// Lets other processes run these instances.
    package func release() {
        locks.withLock { $0 = [] }
    }
}
