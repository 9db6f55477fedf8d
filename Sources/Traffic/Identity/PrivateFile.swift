import Foundation

/// A file with a secret: only its owner can read it, and it is whole or not there.
package struct PrivateFile {
    private static let maxBytes = 1 << 20

    let path: String

    package init(_ path: String) {
        self.path = path
    }

    /// - Returns: nil when it is not there.
    func read() throws(IdentityError) -> Data? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0 && errno == ENOENT { return nil }
        guard descriptor >= 0 else { throw failure("read") }
        do {
            return try FileHandle(fileDescriptor: descriptor, closeOnDealloc: true).read(upToCount: Self.maxBytes)
                ?? Data()
        } catch {
            throw IdentityError(.invalid, "cannot read '\(path)': it is not a file")
        }
    }

    /// Its text, without the white space around it.
    func text() throws(IdentityError) -> String {
        guard let data = try read() else { throw IdentityError(.invalid, "there is no file '\(path)'") }
        return Self.trimmed(data)
    }

    /// Its text, which is `new` when there was no file. Of several that come at once, all get the same.
    package func text(creating new: String) throws(IdentityError) -> String {
        if let data = try read() { return Self.trimmed(data) }
        try place(Data("\(new)\n".utf8)) { link($0, path) == 0 || errno == EEXIST }
        return try text()
    }

    func write(_ data: Data) throws(IdentityError) {
        try place(data) { rename($0, path) == 0 }
    }

    func remove() throws(IdentityError) {
        guard unlink(path) == 0 || errno == ENOENT else { throw failure("remove") }
    }

    private func place(_ data: Data, by move: (_ temporary: String) -> Bool) throws(IdentityError) {
        let folder = URL(filePath: path).deletingLastPathComponent().path(percentEncoded: false)
        // A folder that cannot be made shows in the next step, with the system's reason.
        try? FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        let temporary = "\(path).\(UInt64.random(in: 0 ... .max))"
        let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure("write") }
        defer {
            close(descriptor)
            unlink(temporary)
        }
        guard (try? FileHandle(fileDescriptor: descriptor).write(contentsOf: data)) != nil, fsync(descriptor) == 0,
            move(temporary)
        else { throw failure("write") }
        let parent = open(folder, O_RDONLY | O_CLOEXEC)
        guard parent >= 0 else { throw failure("sync") }
        defer { close(parent) }
        guard fsync(parent) == 0 else { throw failure("sync") }
    }

    private static func trimmed(_ data: Data) -> String {
        String(decoding: data, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines.union(["\u{FEFF}"]))
    }

    private func failure(_ action: String) -> IdentityError {
        let reason = String(cString: strerror(errno))
        return IdentityError(.invalid, "cannot \(action) '\(path)': \(reason)")
    }
}
