import ApusPrimitives
import ApusStorage
import Crypto
import Foundation

/// The files of a backup: a data directory, with a list of checksums in the format of `sha256sum`.
struct BackupDirectory {
    private static let listName: String = "SHA256SUMS"

    let url: URL

    /// Returns whether `unpack` accepts a file with this name.
    static func canList(_ name: String) -> Bool {
        name.wholeMatch(of: /\w[\w.\-]*/.matchingSemantics(.unicodeScalar)) != nil
    }

    /// Writes the list, and gives the directory its final name.
    func seal(as destination: URL) throws {
        let directory = DiskFolder(path: url.path)
        for name in try directory.names() where name.hasSuffix("-turn") || name.hasSuffix("-shm") {
            try directory.remove(name)
        }
        let lines = try DirectoryMirror.files(in: url).map { "\(try Self.checksum(url.appending(path: $0)))  \($0)\n" }
        try DirectoryMirror.write(Data(lines.joined().utf8), to: url.appending(path: Self.listName))
        guard rename(url.path, destination.path) == 0 else {
            throw DiskError(operation: "create", path: destination.path, number: errno)
        }
        try DiskFolder(path: destination.deletingLastPathComponent().path).sync()
    }

    /// Copies the listed files, since opening a database changes it, and checks the copies.
    ///
    /// - Returns: a checksum that identifies this backup.
    func unpack(_ layout: DataLayout, into target: URL) throws -> String {
        let list = url.appending(path: Self.listName)
        guard let text = try? String(contentsOf: list, encoding: .utf8) else {
            throw AppError("\(url.path) is not a backup: it has no readable \(Self.listName)")
        }
        var names: Set<String> = []
        // No path component may begin with a dot, so that every path stays inside the directory.
        let pattern = /([0-9a-f]{64}) [ *]((?:[^.\/][^\/]*\/)*\w[\w.\-]*)\s*/.matchingSemantics(.unicodeScalar)
        for line in text.trimmingPrefix("\u{FEFF}").split(whereSeparator: \.isNewline) {
            guard let entry = line.wholeMatch(of: pattern) else {
                throw AppError("\(list.path) is damaged")
            }
            let original = url.appending(path: entry.2)
            let copy = target.appending(path: entry.2)
            guard let bytes = try? Data(contentsOf: original, options: .mappedIfSafe) else {
                throw AppError("\(original.path) is missing or unreadable")
            }
            try DataDirectory.create(copy.deletingLastPathComponent())
            try bytes.write(to: copy)
            guard try Self.checksum(copy) == entry.1 else {
                throw AppError("\(original.path) is damaged: its checksum differs")
            }
            names.insert(String(entry.2))
        }
        for schema in layout.schemas where !names.contains(schema.fileName()) {
            guard schema.isRequired || DiskFolder(path: url.path).has(schema.fileName()) else { continue }
            throw AppError("\(list.path) is damaged: it does not list \(schema.fileName())")
        }
        return try Self.checksum(list)
    }

    private static func checksum(_ file: URL) throws -> String {
        SHA256.hash(data: try Data(contentsOf: file, options: .mappedIfSafe)).hexDigits
    }
}
