import ApusPrimitives
import Foundation

struct ManifestFile {
    let name: String
    /// The contents, without the final newline.
    let text: String

    /// Creates the directory if necessary, replaces the file in it, and returns the file's path.
    func write(into directory: String) throws -> String {
        let file = URL(filePath: directory).appending(path: name)
        do {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            try Data("\(text)\n".utf8).write(to: file, options: .atomic)
        } catch {
            throw AppError("Cannot write \(file.path): \(ErrorText.reason(error))")
        }
        return file.path
    }
}
