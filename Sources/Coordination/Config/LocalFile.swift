package import ApusCoordination
import Foundation

/// Settings files on this machine.
package enum LocalFile {
    /// Enough for the longest file in UTF-32.
    private static let maximumBytes = 4 * ConfigFormat.maximumBytes + 4

    /// - Parameter path: `-` is the standard input.
    package static func text(at path: String, format: ConfigFormat) throws(ConfigRefusal) -> String {
        guard let file = fopen(path == "-" ? "/dev/stdin" : path, "rb") else { throw unreadable }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: maximumBytes + 1)
        let count = fread(&bytes, 1, maximumBytes + 1, file)
        guard ferror(file) == 0 else { throw unreadable }
        guard count <= maximumBytes else { throw .invalid("the file has more than \(ConfigFormat.maximumBytes) bytes") }
        return try format.text(of: Array(bytes[..<count]))
    }

    private static var unreadable: ConfigRefusal { .invalid("cannot be read: \(String(cString: strerror(errno)))") }
}
