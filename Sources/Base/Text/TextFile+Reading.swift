import Foundation

extension TextFile {
    /// Reads a file or a pipe to its end. Returns nil if it has more than `maxBytes`.
    ///
    /// - Throws: `Unreadable` with the system's reason.
    package static func bytes(at path: String, maxBytes: Int) throws(Unreadable) -> [UInt8]? {
        var unreadable: Unreadable { Unreadable(description: String(cString: strerror(errno)), line: nil) }
        guard let file = fopen(path, "rb") else { throw unreadable }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 1 << 16)
        while case let count = fread(&chunk, 1, chunk.count, file), count > 0 {
            bytes += chunk[..<count]
            guard bytes.count <= maxBytes else { return nil }
        }
        guard ferror(file) == 0 else { throw unreadable }
        return bytes
    }
}
