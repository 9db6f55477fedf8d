import ApusConfig
import ApusText
import Foundation

/// Reads files, and remembers how they were before, so that no later change is missed.
final class WatchedFiles {
    /// What changes when a file is written, replaced or made readable; empty for a file that is not there.
    typealias Stamps = [String: [Int]]

    static let maximumBytes = 64 << 20

    private(set) var stamps: Stamps = [:]

    static func stamps(of paths: some Sequence<String>) -> Stamps {
        Dictionary(uniqueKeysWithValues: paths.map { ($0, stamp(of: $0)) })
    }

    private static func stamp(of path: String) -> [Int] {
        var status = stat()
        guard stat(path, &status) == 0 else { return [] }
        #if os(Linux)
            let changed = status.st_ctim
        #else
            let changed = status.st_ctimespec
        #endif
        return [Int(truncatingIfNeeded: status.st_ino), Int(status.st_size), changed.tv_sec, changed.tv_nsec]
    }

    /// For a file that somebody else is about to read.
    func watch(_ path: String) {
        if stamps[path] == nil { stamps[path] = Self.stamp(of: path) }
    }

    func text(at path: String) throws(PolicyError) -> String {
        watch(path)
        var unreadable: PolicyError { PolicyError("cannot be read: \(String(cString: strerror(errno)))", file: path) }
        guard let file = fopen(path, "rb") else { throw unreadable }
        defer { fclose(file) }
        var (bytes, piece) = ([UInt8](), [UInt8](repeating: 0, count: 1 << 16))
        while case let count = fread(&piece, 1, 1 << 16, file), count > 0 {
            bytes += piece[..<count]
            guard bytes.count <= Self.maximumBytes else {
                throw PolicyError("the file has more than \(Self.maximumBytes >> 20) MiB", file: path)
            }
        }
        guard ferror(file) == 0 else { throw unreadable }
        do {
            return try TextFile.decode(bytes)
        } catch {
            throw PolicyError(error.description, file: path, line: error.line)
        }
    }
}
