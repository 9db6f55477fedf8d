import Foundation

extension DataFolder {
    /// Checks that this process can read and write the member's files. This runs at every start, because a restore that
    /// was run as root leaves files that the service's user cannot access.
    ///
    /// - Throws: `ControlPlaneError` `.badData`, whose message says what to do.
    func checkIsAccessible() throws(ControlPlaneError) {
        let log = "\(path)/\(Self.logName)"
        let inLog = ((try? FileManager.default.contentsOfDirectory(atPath: log)) ?? []).sorted().map { "\(log)/\($0)" }
        for file in [path, "\(path)/\(MemberFile.name)", log] + inLog {
            guard access(file, R_OK | W_OK) != 0 else { continue }
            switch errno {
            case ENOENT: continue
            case EACCES, EPERM:
                let user = Self.userName(geteuid())
                throw ControlPlaneError(
                    .badData,
                    "\(file) \(Self.owner(of: file).map { "belongs to \($0)" } ?? "is not accessible"), but this process runs as \(user): "
                        + "run `chown -R \(user): \(path)`")
            case ENOTDIR:
                throw ControlPlaneError(.badData, "the data directory \(path) is below a file that is not a directory")
            default: throw ControlPlaneError(.badData, "cannot write \(file): \(String(cString: strerror(errno)))")
            }
        }
    }

    private static func owner(of file: String) -> String? {
        var status = stat()
        return stat(file, &status) == 0 ? userName(status.st_uid) : nil
    }

    private static func userName(_ id: uid_t) -> String {
        getpwuid(id).map { String(cString: $0.pointee.pw_name) } ?? "\(id)"
    }
}
