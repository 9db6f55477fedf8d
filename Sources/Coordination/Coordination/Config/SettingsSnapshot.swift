import ApusPrimitives
import ApusStorage
import Foundation
import Logging

/// A file with the last known settings, for a start while the store is unavailable. Secrets stay encrypted in it.
struct SettingsSnapshot: Sendable {
    private let file: URL
    private let logger: Logger

    init(folder: String, scope: ConfigScope, logger: Logger) {
        file = URL(filePath: folder).appending(path: ConfigLayout.escaped(ConfigLayout.folder(of: scope)) + ".json")
        self.logger = logger
    }

    func load() -> SettingsFolder? {
        guard FileManager.default.fileExists(atPath: file.path) else { return nil }
        DiskFolder(path: file.deletingLastPathComponent().path).makePrivate(file.lastPathComponent)
        let folder: SettingsFolder? = (try? Data(contentsOf: file)).flatMap { ConfigLayout.decode(Bytes($0)) }
        if folder == nil {
            logger.warning("ignoring an unreadable settings snapshot", metadata: ["file": "\(file.path)"])
        }
        return folder
    }

    /// Replaces the file atomically, on a thread that may block.
    func save(_ folder: SettingsFolder) async {
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            DispatchQueue.global().async {
                do {
                    try FileManager.default.createDirectory(
                        at: file.deletingLastPathComponent(), withIntermediateDirectories: true,
                        attributes: [.posixPermissions: 0o700])
                    try DiskFolder.replace(fileAt: file.path, with: ConfigLayout.encode(folder).array)
                } catch {
                    logger.warning(
                        "cannot write the settings snapshot",
                        metadata: ["file": "\(file.path)", "error": "\(ErrorText.describe(error))"])
                }
                done.resume()
            }
        }
    }
}
