import ApusDocuments
import Foundation

/// Detects changes to the manifest and the sources of a package. It polls, which also works on shared file systems.
struct SourceWatcher {
    private static let interval: Duration = .milliseconds(200)

    private let directory: String
    private var known: WatchedFiles.Stamps = [:]

    init(directory: String) {
        self.directory = directory
        known = stamps()
    }

    /// Returns once the files differ from their state at the previous return, and have stopped changing.
    mutating func waitForChange() async throws {
        var previous = stamps()
        while true {
            try await Task.sleep(for: Self.interval)
            let current = stamps()
            if current != known, current == previous { break }
            previous = current
        }
        known = previous
    }

    func stamps() -> WatchedFiles.Stamps {
        let paths = (try? FileManager.default.subpathsOfDirectory(atPath: "\(directory)/Sources/")) ?? []
        let sources = paths.filter(Self.isSource).map { "\(directory)/Sources/\($0)" }
        return WatchedFiles.stamps(of: sources + ["\(directory)/Package.swift"])
    }

    /// Excludes hidden files, backups, and names without an extension: directories, and temporary files of Vim and sed.
    private static func isSource(_ path: String) -> Bool {
        let names = path.split(separator: "/")
        guard let name = names.last, name.contains("."), !names.contains(where: { $0.hasPrefix(".") }) else {
            return false
        }
        return !name.contains(".swift.") && !["~", "#", "___", ".bak", ".swp", ".tmp"].contains { name.hasSuffix($0) }
    }
}
