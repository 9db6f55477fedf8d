import ApusStorage
import Foundation

/// A file that holds a secret. Only its owner can read it, and it is written atomically.
package struct PrivateFile {
    private static let maxBytes = 1 << 20

    let path: String

    /// Names the file without opening it.
    package init(_ path: String) {
        self.path = path
    }

    /// Returns nil if the file does not exist.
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

    /// Returns the text without surrounding whitespace.
    func text() throws(IdentityError) -> String {
        guard let data = try read() else { throw IdentityError(.invalid, "there is no file '\(path)'") }
        return Self.trimmed(data)
    }

    /// Returns the text of the file, which is created with `new` if it is missing. Concurrent callers get the same text.
    package func text(creating new: String) throws(IdentityError) -> String {
        if let data = try read() { return Self.trimmed(data) }
        try store(Data("\(new)\n".utf8), by: DiskFolder.create(fileAt:with:))
        return try text()
    }

    func write(_ data: Data) throws(IdentityError) {
        try store(data, by: DiskFolder.replace(fileAt:with:))
    }

    func remove() throws(IdentityError) {
        guard unlink(path) == 0 || errno == ENOENT else { throw failure("remove") }
    }

    private func store(_ data: Data, by write: (String, [UInt8]) throws(DiskError) -> Void) throws(IdentityError) {
        let directory = URL(filePath: path).deletingLastPathComponent().path(percentEncoded: false)
        // If this fails, the write below fails too and reports the system's reason.
        try? FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        do {
            try write(path, Array(data))
        } catch {
            guard error.number == EEXIST else {
                throw IdentityError(.invalid, "cannot write '\(path)': \(error.reason)")
            }
        }
    }

    private static func trimmed(_ data: Data) -> String {
        String(decoding: data, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines.union(["\u{FEFF}"]))
    }

    private func failure(_ action: String) -> IdentityError {
        let reason = String(cString: strerror(errno))
        return IdentityError(.invalid, "cannot \(action) '\(path)': \(reason)")
    }
}
