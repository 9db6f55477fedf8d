import ApusPrimitives
import ApusStorage
import Foundation

/// Copies a subdirectory with logs that a running process may be writing, as it is between two writes.
struct DirectoryMirror {
    private static let maxPasses: Int = 50
    /// The coarsest resolution of modification times, in seconds.
    private static let timeResolution: TimeInterval = 2

    private let source: URL
    private let target: URL
    /// The modification times of the copied files that were already idle when they were read.
    private var idle: [String: Date] = [:]

    init(_ name: String, from source: URL, to target: URL) {
        self.source = source.appending(path: name)
        self.target = target.appending(path: name)
    }

    /// Returns the relative paths of all files below `directory`, except locks and the markers of its installation.
    static func files(in directory: URL) throws -> [String] {
        guard FileManager.default.fileExists(atPath: directory.path) else { return [] }
        return try DiskFolder(path: directory.path).names().sorted().flatMap { name -> [String] in
            guard !name.hasPrefix("."), name != "lock", name != Installation.markerName else { return [] }
            let url = directory.appending(path: name, directoryHint: .checkFileSystem)
            return url.hasDirectoryPath ? try files(in: url).map { "\(name)/\($0)" } : [name]
        }
    }

    /// Writes a file durably, readable only by its owner.
    static func write(_ bytes: Data, to url: URL) throws {
        let directory = url.deletingLastPathComponent()
        try DataDirectory.create(directory)
        let file = try DiskFile(url.path, .replace)
        try bytes.withUnsafeBytes { try file.write($0, at: 0) }
        try file.sync()
        try DiskFolder(path: directory.path).sync()
    }

    /// Copies until a pass finds no difference.
    mutating func synchronize() throws {
        var reason = "it keeps changing"
        for _ in 0..<Self.maxPasses {
            do {
                if try !copyChanges() { return }
            } catch {
                // The owner may have removed a file since it was listed.
                reason = ErrorText.describe(error)
            }
        }
        throw AppError("cannot copy \(source.path): \(reason)")
    }

    /// Makes one pass, and returns whether it found a difference.
    mutating func copyChanges() throws -> Bool {
        let names = try Self.files(in: source)
        let removed = try Set(Self.files(in: target)).subtracting(names)
        for name in removed { try FileManager.default.removeItem(at: target.appending(path: name)) }
        var hasChanged = !removed.isEmpty
        for name in names {
            let original = source.appending(path: name)
            let time =
                try FileManager.default.attributesOfItem(atPath: original.path)[.modificationDate] as? Date ?? .now
            guard idle[name] != time else { continue }
            let isIdle = time.timeIntervalSinceNow < -Self.timeResolution
            let bytes = try Data(contentsOf: original)
            if (try? Data(contentsOf: target.appending(path: name))) != bytes {
                try Self.write(bytes, to: target.appending(path: name))
                hasChanged = true
            }
            idle[name] = isIdle ? time : nil
        }
        return try hasChanged || Self.files(in: source) != names
    }
}
