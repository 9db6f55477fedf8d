public import ApusCoordination
import ApusPrimitives
import ApusStorage
import Foundation

extension ConfigAccess {
    /// Writes a namespace's files as `<application>/<environment>/<name>`, which `ConfigImport` reads. Secrets and gray
    /// releases are left out. Existing files are replaced, and all are readable by their owner only.
    ///
    /// - Returns: the files that were written.
    public func export(namespace: String, to folder: String) throws -> [ConfigPath] {
        try list(namespace: namespace).filter { !$0.isSecret }.compactMap { try file($0.path, gray: false) }.map {
            file in
            // A name must neither leave the folder nor be hidden in it.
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
                throw ConfigRefusal.invalid("cannot write \(target.path): \(error)")
            } catch {
                throw ConfigRefusal.invalid("cannot write \(target.path): \(ErrorText.reason(error))")
            }
            return file.path
        }
    }
}
