import ApusPrimitives
import ApusRuntime
import ApusStorage
public import Foundation

// These methods throw the errors of the file system. Their memory does not depend on the number of files.
extension FileSpool {
    /// Removes the files that were last modified before `date`. Their texts stay in the journal until it is full.
    public func removeFiles(before date: Date) async throws {
        try await scan { name, modified in
            if modified < date { try unlinkFile(name) }
        }
    }

    /// Reads every file, and durably removes those that match, and their copies in this instance's journal.
    public func eraseFiles(where matches: @escaping @Sendable (SpoolFile) -> Bool) async throws {
        try await scan { name, _ in
            // A file that somebody has made unreadable must not keep the others from being erased.
            guard let text = try? directory.contents(of: name) else { return }
            if matches(SpoolFile(name: name, text: text)) { try unlinkFile(name) }
        }
        try await lane.run {
            var journaled: [String] = []
            // Other files may still need the journal, so they are repaired before it is cleared.
            _ = try repairFiles { if matches($0) { journaled.append($0.name) } }
            for name in journaled { try unlinkFile(name) }
            if !journaled.isEmpty { try openJournal().clear() }
            try directory.sync()
        }
    }

    /// Returns the names of up to `limit` files, oldest first, except those whose modification time is in `postponed`.
    ///
    /// - Parameter postponed: begins now. Its end keeps files from being stuck after the clock was set back.
    public func oldestNames(limit: Int, except postponed: ClosedRange<Date>) async throws -> [String] {
        let found: Locked<[(Date, String)]> = Locked([])
        let limit: Int = max(0, limit)
        try await scan { name, modified in
            guard !postponed.contains(modified) else { return }
            found.withLock { files in
                files.append((modified, name))
                if files.count / 2 > limit { files = Array(files.sorted(by: <).prefix(limit)) }
            }
        }
        return found.withLock { $0.sorted(by: <).prefix(limit).map(\.1) }
    }

    /// Returns the text of a file, or nil if it does not exist.
    public func text(of name: String) async throws -> [UInt8]? {
        try validate(name)
        return try await maintenance.run { try directory.contents(of: name) }
    }

    /// Sets the modification time of a file, if it exists.
    public func postpone(_ name: String, until date: Date) async throws {
        try validate(name)
        try await maintenance.run {
            let seconds: Int = Int(date.timeIntervalSince1970)
            var times: utimbuf = utimbuf(actime: seconds, modtime: seconds)
            try check(utime(directory.file(name), &times), "postpone", name)
        }
    }

    /// Moves a file, if it exists, to a spool on the same file system. A power failure can undo the move.
    ///
    /// - Parameter keepingText: false leaves an empty file, as a record that the name was processed.
    public func move(_ name: String, to target: FileSpool, keepingText: Bool = true) async throws {
        try validate(name)
        try await maintenance.run {
            if access(target.directory.path, F_OK) != 0 { try target.create() }
            try check(rename(directory.file(name), target.directory.file(name)), "move", name)
            if !keepingText { try check(truncate(target.directory.file(name), 0), "truncate", name) }
        }
    }

    /// Visits each regular file whose name does not begin with a dot, with its modification time.
    private func scan(_ visit: @escaping @Sendable (String, Date) throws -> Void) async throws {
        let isCancelled: Locked<Bool> = Locked(false)
        try await withTaskCancellationHandler {
            try await maintenance.run {
                // Foundation would read all names into memory first.
                guard let stream = opendir(directory.path) else { return try check(-1, "list", "") }
                defer { closedir(stream) }
                while let field = readdir(stream)?.pointer(to: \.d_name) {
                    if isCancelled.withLock({ $0 }) { throw CancellationError() }
                    let name: String = String(cString: UnsafeRawPointer(field).assumingMemoryBound(to: CChar.self))
                    var status: stat = stat()
                    guard !name.hasPrefix("."), fstatat(dirfd(stream), name, &status, AT_SYMLINK_NOFOLLOW) == 0,
                        status.st_mode & S_IFMT == S_IFREG
                    else { continue }
                    #if os(Linux)
                        let time: timespec = status.st_mtim
                    #else
                        let time: timespec = status.st_mtimespec
                    #endif
                    // An incremental build can attribute the fields of `timespec` to a module that is not imported here.
                    try visit(name, Date(timeIntervalSince1970: Duration(time) / Duration.seconds(1)))
                }
            }
        } onCancel: {
            isCancelled.withLock { $0 = true }
        }
    }

    private func unlinkFile(_ name: String) throws { try check(unlink(directory.file(name)), "remove", name) }

    /// A missing file is no error, because other instances work in the same directory.
    private func check(_ result: Int32, _ operation: String, _ name: String) throws {
        let number: Int32 = errno
        if result != 0, number != ENOENT {
            throw DiskError(operation: operation, path: directory.file(name), number: number)
        }
    }
}
