import ApusPrimitives
import ApusStorage
import Crypto
import Foundation

/// The files of a backup: a data folder, with a list of checksums as `sha256sum` writes it.
struct BackupFolder {
    static let registry = "coordination"
    private static let listName = "SHA256SUMS"
    private static let maxReadings = 50

    let url: URL

    /// Copies the log of a registry in `data`, if there is one, as it is between two of its writes.
    static func copyRegistry(from data: URL, to target: URL) throws {
        func reading() throws -> [String: Data] {
            try registryFiles(in: data).reduce(into: [:]) { $0[$1] = try Data(contentsOf: data.appending(path: $1)) }
        }
        for _ in 0..<maxReadings {
            guard let files = try? reading(), (try? reading()) == files else { continue }
            guard !files.isEmpty else { return }
            try ShopFolder.prepare(target.appending(path: registry))
            for (name, bytes) in files { try write(bytes, to: target.appending(path: name)) }
            return try sync(target.appending(path: registry))
        }
        throw DataFailure("cannot read \(data.appending(path: registry).path): it keeps changing, or access is denied")
    }

    static func registryFiles(in data: URL) throws -> [String] {
        let folder = data.appending(path: registry).path
        guard FileManager.default.fileExists(atPath: folder) else { return [] }
        return try DiskFolder(path: folder).names().filter { $0 != "lock" && $0 != Installation.markerName }.map {
            "\(registry)/\($0)"
        }
    }

    /// Writes the list, and gives the folder its final name.
    func seal(as destination: URL) throws {
        let folder = DiskFolder(path: url.path)
        for name in try folder.names() where name.hasSuffix("-turn") || name.hasSuffix("-shm") {
            try folder.remove(name)
        }
        let names = try folder.names().filter { $0 != Self.registry } + Self.registryFiles(in: url)
        let lines = try names.sorted().map { "\(try Self.checksum(url.appending(path: $0)))  \($0)\n" }
        try Self.write(Data(lines.joined().utf8), to: url.appending(path: Self.listName))
        try folder.sync()
        guard rename(url.path, destination.path) == 0 else {
            throw DiskError(operation: "create", path: destination.path, number: errno)
        }
        try Self.sync(destination.deletingLastPathComponent())
    }

    /// Copies the listed files, since opening a database changes it, and checks the copies.
    ///
    /// - Returns: what tells this backup from all others.
    func unpack(into target: URL) throws -> String {
        let list = url.appending(path: Self.listName)
        guard let text = try? String(contentsOf: list, encoding: .utf8) else {
            throw DataFailure("\(url.path) is not a backup: it has no readable \(Self.listName)")
        }
        try ShopFolder.prepare(target.appending(path: Self.registry))
        var names: Set<String> = []
        for line in text.trimmingPrefix("\u{FEFF}").split(whereSeparator: \.isNewline) {
            guard let entry = line.wholeMatch(of: /([0-9a-f]{64}) [ *]((?:coordination\/)?\w[\w.\-]*)\s*/) else {
                throw DataFailure("\(list.path) is damaged")
            }
            let (original, copy) = (url.appending(path: entry.2), target.appending(path: entry.2))
            guard let bytes = try? Data(contentsOf: original, options: .mappedIfSafe) else {
                throw DataFailure("\(original.path) is missing or unreadable")
            }
            try bytes.write(to: copy)
            guard try Self.checksum(copy) == entry.1 else {
                throw DataFailure("\(original.path) is damaged: its checksum differs")
            }
            names.insert(String(entry.2))
        }
        if let part = ShopPart.stored.first(where: { !names.contains($0.databaseFile) }) {
            throw DataFailure("\(list.path) is damaged: it does not list \(part.databaseFile)")
        }
        return try Self.checksum(list)
    }

    private static func checksum(_ file: URL) throws -> String {
        SHA256.hash(data: try Data(contentsOf: file, options: .mappedIfSafe)).hexDigits
    }

    private static func write(_ bytes: Data, to url: URL) throws {
        let file = try DiskFile(url.path, .replace)
        try file.write(Array(bytes), at: 0)
        try file.sync()
    }

    private static func sync(_ folder: URL) throws { try DiskFolder(path: folder.path).sync() }
}
