import Foundation

extension DataFolder {
    /// Throws if /etc/fstab puts this directory on a disk that is not mounted. The directory then looks empty, although
    /// the member's data may be on that disk. The check runs only on Linux.
    ///
    /// - Throws: `ControlPlaneError` `.badData`, whose message says what to do.
    func checkIsMounted() throws(ControlPlaneError) {
        #if os(Linux)
            guard let table = Self.text("/etc/fstab"), let mounted = Self.text("/proc/self/mounts"),
                let point = missingMount(table: table, mounted: mounted)
            else { return }
            throw ControlPlaneError(
                .badData,
                "/etc/fstab has a disk for \(point), which is not mounted, and \(path) has no data: run `mount \(point)`, or use "
                    + "another --data-dir to create an empty store")
        #endif
    }

    /// Returns the unmounted mount point at or above this directory, if any. `table` is the content of fstab(5), and
    /// `mounted` lists the current mounts in the same format.
    func missingMount(table: String, mounted: String) -> String? {
        let mounted = Set(Self.points(mounted))
        return Self.points(table).first { point in
            point != "/" && !mounted.contains(point)
                && candidatePaths.contains { $0 == point || $0.hasPrefix("\(point)/") }
        }
    }

    /// The absolute path of the directory, both before and after symbolic links are resolved.
    private var candidatePaths: [String] {
        let own = URL(filePath: path).standardizedFileURL.path(percentEncoded: false)
        var (above, rest) = (own, "")
        while above.count > 1 {
            if let found = realpath(above, nil) {
                defer { free(found) }
                return [own, String(cString: found) + rest]
            }
            // This component does not exist yet, so resolve its parent.
            let parts = above as NSString
            rest = "/\(parts.lastPathComponent)\(rest)"
            above = parts.deletingLastPathComponent
        }
        return [own]
    }

    private static func points(_ table: String) -> [String] {
        table.split(separator: "\n").compactMap { line -> String? in
            let fields = line.split { $0 == " " || $0 == "\t" }
            guard fields.count > 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/") else { return nil }
            let point = String(fields[1]).replacing("\\040", with: " ")
            return point.count > 1 && point.hasSuffix("/") ? String(point.dropLast()) : point
        }
    }

    private static func text(_ path: String) -> String? {
        FileManager.default.contents(atPath: path).map { String(decoding: $0, as: UTF8.self) }
    }
}
