import Foundation

enum UnixSocketFile {
    /// The size of `sockaddr_un.sun_path`, without the terminating NUL.
    private static let maxPathBytes = 107

    /// Validates the path and creates its directory, which other users can read but not write.
    static func prepare(_ path: String) throws(IdentityError) {
        guard !path.isEmpty, path.utf8.count <= maxPathBytes else {
            throw IdentityError(.invalid, "the path of a Unix socket has 1 to \(maxPathBytes) bytes, unlike '\(path)'")
        }
        let kind = try? FileManager.default.attributesOfItem(atPath: path)[.type] as? FileAttributeType
        guard kind == nil || kind == .typeSocket else {
            throw IdentityError(.invalid, "'\(path)' exists and is not a socket: choose another path")
        }
        do {
            try FileManager.default.createDirectory(
                at: URL(filePath: path).deletingLastPathComponent(), withIntermediateDirectories: true,
                attributes: [.posixPermissions: 0o755])
        } catch {
            throw IdentityError(.invalid, "cannot create the directory of '\(path)'", cause: error)
        }
    }

    /// Sets the file mode. This only lets a process connect; the server still checks its user.
    static func open(_ path: String, toEveryone: Bool) throws(IdentityError) {
        guard chmod(path, toEveryone ? 0o666 : 0o600) == 0 else {
            let reason = String(cString: strerror(errno))
            throw IdentityError(.invalid, "cannot set the mode of '\(path)': \(reason)")
        }
    }
}
