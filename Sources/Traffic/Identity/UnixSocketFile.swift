import Foundation

/// The file of a Unix socket that a server of ours listens on.
enum UnixSocketFile {
    /// Of `sockaddr_un.sun_path`, without its end.
    private static let maxPathBytes = 107

    /// Makes its folder, which others may look into but not write in.
    static func prepare(_ path: String) throws(IdentityError) {
        guard !path.isEmpty, path.utf8.count <= maxPathBytes else {
            throw IdentityError(.invalid, "the path of a Unix socket has 1 to \(maxPathBytes) bytes, unlike '\(path)'")
        }
        let kind = try? FileManager.default.attributesOfItem(atPath: path)[.type] as? FileAttributeType
        guard kind == nil || kind == .typeSocket else {
            throw IdentityError(.invalid, "'\(path)' is there and is not a socket: choose another path")
        }
        do {
            try FileManager.default.createDirectory(
                at: URL(filePath: path).deletingLastPathComponent(), withIntermediateDirectories: true,
                attributes: [.posixPermissions: 0o755])
        } catch {
            throw IdentityError(.invalid, "cannot create the directory of '\(path)'", cause: error)
        }
    }

    /// The mode only lets a process connect: what it gets depends on its user.
    static func open(_ path: String, toEveryone: Bool) throws(IdentityError) {
        guard chmod(path, toEveryone ? 0o666 : 0o600) == 0 else {
            let reason = String(cString: strerror(errno))
            throw IdentityError(.invalid, "cannot set the mode of '\(path)': \(reason)")
        }
    }
}
