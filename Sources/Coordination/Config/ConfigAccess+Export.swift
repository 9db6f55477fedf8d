public import ApusCoordination
import ApusPrimitives
import ApusStorage
import Foundation

extension ConfigAccess {
    /// Writes a namespace's files as `<application>/<environment>/<name>`, which `ConfigImport` reads. Skips secrets
    /// and canary releases, and replaces existing files. Only their owner can read the files.
    ///
    /// - Returns: the files that were written.
    public func export(namespace: String, to folder: String) throws -> [ConfigPath] {
        try list(namespace: namespace).filter { !$0.isSecret }.compactMap { try file($0.path, gray: false) }.map {
            file in
            // Escapes the names, so that none leaves the directory or becomes a hidden file.
            let names = [file.path.scope.application, file.path.scope.environment, file.path.name].map(
                ConfigLayout.escaped)
            let target = names.reduce(URL(filePath: folder)) {
                $0.appending(path: $1.hasPrefix(".") ? "%2E" + $1.dropFirst() : $1)
            }
            do {
                try FileManager.default.createDirectory(
                    at: target.deletingLastPathComponent(), withIntermediateDirectories: true)
                try DiskFolder.replace(fileAt: target.path, with: file.bytes)
            } catch let error as DiskError {
                throw ConfigError.invalid("cannot write \(target.path): \(error)")
            } catch {
                throw ConfigError.invalid("cannot write \(target.path): \(ErrorText.reason(error))")
            }
            return file.path
        }
    }
}
