import Foundation

package struct PolicyText: Hashable, Sendable {
    private static let maxFiles = 1_000

    package let name: String
    package let text: String

    /// - Parameter name: appears in errors; relative paths in the text are resolved against its directory.
    package init(name: String, text: String) {
        self.name = name
        self.text = text
    }

    package init(file path: String) throws {
        do throws(DocumentError) {
            text = try DocumentFile.text(at: path)
        } catch {
            throw PolicyError(error.message, file: path, line: error.line)
        }
        name = path
    }

    /// Reads files. For a directory, it reads the YAML and JSON files directly in it.
    package static func read(_ paths: [String]) throws -> [PolicyText] {
        try paths.flatMap(files).map { try PolicyText(file: $0) }
    }

    private static func files(at path: String) throws -> [String] {
        guard let all = try? FileManager.default.contentsOfDirectory(atPath: path) else { return [path] }
        let names = all.filter {
            !$0.hasPrefix(".") && [".yaml", ".yml", ".json"].contains(where: $0.lowercased().hasSuffix)
        }
        guard (1...maxFiles).contains(names.count) else {
            throw PolicyError("expected 1 to \(maxFiles) .yaml, .yml or .json files, found \(names.count)", file: path)
        }
        return names.sorted().map { path + (path.hasSuffix("/") ? "" : "/") + $0 }
    }
}
