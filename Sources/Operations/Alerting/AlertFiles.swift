import ApusPrimitives
import ApusRuntime
import ApusStorage
import Foundation
import Logging

/// The files in which silences and alerts survive a restart: JSON with a version, each replaced as a whole.
final class AlertFiles: Sendable {
    private struct Version: Decodable {
        let version: Int
    }

    private struct File<Content: Codable>: Codable {
        let version: Int
        let content: Content
    }

    private struct Work<Value>: Sendable {
        let body: @Sendable () throws -> Value
    }

    private static let version = 1

    private let installation: Installation
    private let folder: DiskFolder
    private let lock: DiskFile
    private let queue = BlockingQueue("apus.alerts.files")

    init(path: String) throws(AlertingError) {
        installation = Installation(directory: path, advice: "restore it from a backup")
        folder = installation.folder
        do {
            try installation.checkAll()
            lock = try folder.open()
        } catch let error as InstallationError {
            throw AlertingError(.storage, error.description)
        } catch DiskFolder.Failure.inUse(let owner) {
            throw AlertingError(.storage, "\(path) is in use by process \(owner)")
        } catch {
            throw AlertingError(.storage, "\(path) cannot be opened: \(ErrorText.describe(error))")
        }
    }

    /// Registers the files with the `Installation`. Call it after they have been read.
    func record(_ names: [String]) throws(AlertingError) {
        do { try installation.recordAll(names.map { .constant($0) }) } catch {
            throw AlertingError(.storage, "cannot \(error)")
        }
    }

    /// Returns nil if the file is missing. A damaged file that passed the installation's check is renamed and ignored.
    func read<Content: Codable>(_ name: String, logger: Logger) throws(AlertingError) -> Content? {
        guard folder.has(name) else { return nil }
        guard let data = FileManager.default.contents(atPath: folder.file(name)) else {
            throw AlertingError(.storage, "\(folder.file(name)) cannot be read")
        }
        if let found = try? JSONDecoder().decode(Version.self, from: data).version, found > Self.version {
            throw AlertingError(
                .storage, "\(folder.file(name)) has format \(found); this version reads \(Self.version)")
        }
        if let file = try? JSONDecoder().decode(File<Content>.self, from: data) { return file.content }
        logger.error("a damaged file is set aside", metadata: ["file": "\(folder.file(name)).damaged"])
        try? installation.forget([name]) { () throws(DiskError) in try folder.move(name, to: "\(name).damaged") }
        return nil
    }

    /// Runs `body` on a serial queue that may block on the disk.
    func serially<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws(AlertingError) -> Value
    {
        // Release `body` before the caller resumes, or its captures could keep the directory locked after `deinit`.
        let held = Locked<Work<Value>?>(Work(body: body))
        let result = await queue.perform {
            Result {
                guard let work = held.withLock({ $0.take() }) else { throw CancellationError() }
                return try work.body()
            }
        }
        do { return try result.get() } catch {
            throw error as? AlertingError ?? AlertingError(.storage, ErrorText.describe(error))
        }
    }

    /// Writes durably. Call it only inside `serially`.
    func write(_ content: some Codable, to name: String) throws {
        let file = File(version: Self.version, content: content)
        try installation.replace(name, with: Array(JSONEncoder().encode(file)))
    }
}
