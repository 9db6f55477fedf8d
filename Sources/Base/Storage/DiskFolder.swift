import Foundation

#if canImport(Darwin)
    import Darwin
#elseif canImport(Musl)
    import Musl
#else
    import Glibc
#endif

/// A directory that belongs to one open store at a time.
package struct DiskFolder: Sendable {
    package let path: String
    package let disk: Disk

    package init(path: String, disk: Disk = .posix) {
        self.path = path
        self.disk = disk
    }

    package enum Failure: Error {
        case cannotBeMade(any Error)
        /// Another store has it open; `owner` is the ID of its process.
        case inUse(owner: String)
    }

    package func file(_ name: String) -> String { "\(path)/\(name)" }

    /// `prefix` and the number as 16 hexadecimal digits, so that names sort as their numbers do.
    package static func name(_ prefix: String, _ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return prefix + String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// Creates the directory if necessary, and locks it.
    ///
    /// - Returns: the lock, which must be kept while the directory is in use.
    /// - Throws: `Failure`, `DiskError`.
    package func open() throws -> DiskFile {
        try create()
        let lock = try DiskFile(file("lock"), .readWrite)
        guard try lock.lock() else {
            throw Failure.inUse(owner: String(decoding: try lock.read(at: 0, count: 32), as: UTF8.self))
        }
        try lock.truncate(to: 0)
        try lock.write(Array("\(ProcessInfo.processInfo.processIdentifier)".utf8), at: 0)
        return lock
    }

    /// Creates the directory and its missing parents, and syncs their names so that they survive a power loss.
    package func create() throws {
        var new: [URL] = []
        var directory = URL(filePath: path, directoryHint: .isDirectory).standardizedFileURL
        while !FileManager.default.fileExists(atPath: directory.path(percentEncoded: false)), directory.path() != "/" {
            new.append(directory)
            directory.deleteLastPathComponent()
        }
        do {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        } catch {
            throw Failure.cannotBeMade(error)
        }
        for directory in new {
            let above = directory.deletingLastPathComponent().path(percentEncoded: false)
            try DiskFile(above, .read, disk: disk).sync()
        }
    }

    package func names() throws(DiskError) -> [String] {
        do {
            return try FileManager.default.contentsOfDirectory(atPath: path).sorted()
        } catch {
            throw DiskError(operation: "list", path: path, number: errno)
        }
    }

    /// Returns the numbers in the file names that `name` produces for this prefix, ascending.
    package func numbers(_ prefix: String) throws(DiskError) -> [UInt64] {
        try names().filter { $0.hasPrefix(prefix) && $0.utf8.count == prefix.utf8.count + 16 }
            .compactMap { UInt64($0.dropFirst(prefix.count), radix: 16) }
    }

    package func has(_ name: String) -> Bool {
        FileManager.default.fileExists(atPath: file(name))
    }

    /// Returns the content of a small file, or nil if there is none.
    package func contents(of name: String) throws(DiskError) -> [UInt8]? {
        guard has(name) else { return nil }
        let file = try DiskFile(file(name), .read)
        return try file.read(at: 0, count: file.size())
    }

    /// Creates the file at `path` with mode 0600, atomically and durably. Of concurrent callers, one succeeds.
    ///
    /// - Throws: `DiskError`, with `EEXIST` if the file exists.
    package static func create(fileAt path: String, with bytes: [UInt8]) throws(DiskError) {
        let parent = DiskFolder(path: URL(filePath: path).deletingLastPathComponent().path)
        var number: Int32 = 0
        do {
            let draft = try DiskFile(parent.file(".\(UUID().uuidString)"), .replace)
            defer { unlink(draft.path) }
            try draft.write(bytes, at: 0)
            try draft.sync()
            // A hard link fails where a rename would replace. FAT has no hard links, but reports an existing file first.
            if link(draft.path, path) != 0, ![EPERM, ENOTSUP].contains(errno) || rename(draft.path, path) != 0 {
                number = errno
            }
            // Syncs even if the file existed, since that caller uses it too. A write-only directory cannot be synced.
            if access(parent.path, R_OK) == 0 { try parent.sync() }
        } catch {
            number = error.number
        }
        if number != 0 { throw DiskError(operation: "create", path: path, number: number) }
    }

    /// Creates or replaces the file at `path` with mode 0600, atomically and durably, also if others do so concurrently.
    package static func replace(fileAt path: String, with bytes: [UInt8]) throws(DiskError) {
        let url = URL(filePath: path)
        try DiskFolder(path: url.deletingLastPathComponent().path)
            .replace(url.lastPathComponent, with: bytes, draftName: ".\(UUID().uuidString)")
    }

    /// Creates or replaces a file with mode 0600, atomically and durably. The draft is `<name>.new`.
    package func replace(_ name: String, with bytes: [UInt8]) throws(DiskError) {
        try replace(name, with: bytes, draftName: "\(name).new")
    }

    private func replace(_ name: String, with bytes: [UInt8], draftName: String) throws(DiskError) {
        do throws(DiskError) {
            try remove(draftName)
            let draft = try DiskFile(file(draftName), .replace, disk: disk)
            try draft.write(bytes, at: 0)
            try draft.sync()
            try move(draftName, to: name)
        } catch {
            // Frees the draft's space. If that fails, the next attempt removes it.
            try? remove(draftName)
            throw error
        }
        try sync()
    }

    /// Writes over a file in place, which needs no new blocks if it does not grow, and is not atomic.
    func overwrite(_ name: String, with bytes: [UInt8]) throws(DiskError) {
        let file = try DiskFile(file(name), .readWrite, disk: disk)
        try file.write(bytes, at: 0)
        if try file.size() > bytes.count { try file.truncate(to: bytes.count) }
        try file.sync()
    }

    /// Removes the group's and others' permissions from a regular file. A file that is missing, belongs to another user
    /// or is on a read-only mount is left unchanged.
    package func makePrivate(_ name: String) {
        var status = stat()
        guard stat(file(name), &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_mode & 0o077 != 0 else {
            return
        }
        chmod(file(name), status.st_mode & 0o700)
    }

    /// Syncs the directory, which makes created and removed names durable.
    package func sync() throws(DiskError) {
        try DiskFile(path, .read, disk: disk).sync()
    }

    package func remove(_ name: String) throws(DiskError) {
        if unlink(file(name)) != 0 && errno != ENOENT {
            throw DiskError(operation: "remove", path: file(name), number: errno)
        }
    }

    package func move(_ name: String, to target: String) throws(DiskError) {
        if rename(file(name), file(target)) != 0 {
            throw DiskError(operation: "rename", path: file(name), number: errno)
        }
    }
}
