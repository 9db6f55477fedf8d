import ApusStorage
import Foundation

/// A file with a secret that the programs of one Unix user share without setup. Only that user can read it.
///
/// It is a pre-shared key, because creating a certificate would make every application compile swift-certificates.
package struct UserSecret {
    private static let randomBytes: Int = 32

    private let directory: String
    private let fileName: String

    /// Names a file in `apus` below `XDG_STATE_HOME`, or else below `~/.local/state`, without opening it.
    package init(fileName: String) {
        let variables: [String: String] = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        let home: String = variables["HOME"] ?? NSHomeDirectory()
        directory = (variables["XDG_STATE_HOME"] ?? "\(home)/.local/state") + "/apus"
        self.fileName = fileName
    }

    package var path: String { "\(directory)/\(fileName)" }

    package func read() throws -> InstallationSecret {
        try InstallationSecret(String(contentsOfFile: path, encoding: .utf8))
    }

    /// Returns the secret, and creates the file if it is missing. Concurrent callers get the same secret.
    package func readOrCreate() throws -> InstallationSecret {
        if !FileManager.default.fileExists(atPath: path) { try create() }
        DiskFolder(path: directory).makePrivate(fileName)
        return try read()
    }

    private func create() throws {
        // If this fails, creating the file fails too, and reports the system's reason.
        try? FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        let new = Data((0..<Self.randomBytes).map { _ in UInt8.random(in: 0 ... .max) })
        do {
            try DiskFolder.create(fileAt: path, with: Array("\(new.base64EncodedString())\n".utf8))
        } catch {
            // Otherwise another process was first.
            guard error.number == EEXIST else { throw error }
        }
    }
}
