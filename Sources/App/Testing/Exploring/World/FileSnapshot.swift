import Foundation

/// The contents of a directory, which can be put back after a forked process has changed them.
///
/// Files keep their inodes, because the parent process has them open and mapped.
struct FileSnapshot {
    private struct File {
        let path: String
        /// A hard link, which keeps the inode when the file is removed or replaced.
        let link: String
        let descriptor: CInt
        let contents: Data
    }

    private let root: String
    private var directories: Set<String> = []
    private var files: [File] = []

    /// - Parameter links: a new directory on the same file system.
    init(of root: String, keptIn links: String) {
        self.root = root
        mkdir(links, 0o700)
        for path in Self.paths(in: root) {
            let descriptor: CInt = open(path, O_RDWR)
            if descriptor < 0, errno == EISDIR {
                directories.insert(path)
                continue
            }
            // Closing any descriptor of a file would release SQLite's locks on it, so this one stays open.
            let contents: Data = (try? FileHandle(fileDescriptor: descriptor).readToEnd()) ?? Data()
            let file: File = File(
                path: path, link: "\(links)/\(files.count)", descriptor: descriptor, contents: contents)
            guard link(path, file.link) == 0 else { Self.fail(path) }
            files.append(file)
        }
    }

    func restore() {
        for path in Self.paths(in: root).reversed() where !directories.contains(path) { remove(path) }
        for path in directories.sorted() { mkdir(path, 0o700) }
        for file in files {
            let written: Int = file.contents.withUnsafeBytes { pwrite(file.descriptor, $0.baseAddress, $0.count, 0) }
            guard written == file.contents.count, ftruncate(file.descriptor, off_t(written)) == 0,
                link(file.link, file.path) == 0
            else { Self.fail(file.path) }
        }
    }

    /// Returns every path below a directory, each after its parent.
    private static func paths(in root: String) -> [String] {
        ((try? FileManager.default.subpathsOfDirectory(atPath: root)) ?? []).sorted().map { "\(root)/\($0)" }
    }

    private static func fail(_ path: String) -> Never {
        RunLog.fail("The simulation cannot keep \(path): \(String(cString: strerror(errno))).")
    }
}
