import ApusText

/// Reads settings files and small secrets. The path `-` is the standard input.
package enum DocumentFile {
    /// The maximum size of a document, in bytes of UTF-8.
    package static let maxBytes: Int = 256 * 1024

    package static func bytes(at path: String) throws(DocumentError) -> [UInt8] {
        do {
            // Enough for the longest file in UTF-32.
            if let bytes = try TextFile.bytes(at: path == "-" ? "/dev/stdin" : path, maxBytes: 4 * maxBytes + 4) {
                return bytes
            }
        } catch {
            throw .invalid("cannot be read: \(error)")
        }
        throw .invalid("the file has more than \(maxBytes) bytes")
    }

    package static func text(at path: String) throws(DocumentError) -> String {
        let bytes = try bytes(at: path)
        do { return try TextFile.decode(bytes) } catch { throw .invalid(error.description) }
    }
}
