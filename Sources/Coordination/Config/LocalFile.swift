package import ApusCoordination
import ApusDocuments

/// Settings files on this machine.
package enum LocalFile {
    /// - Parameter path: `-` is the standard input.
    package static func text(at path: String, format: ConfigFormat) throws(ConfigRefusal) -> String {
        try format.text(of: ConfigRefusal.rethrowing(DocumentFile.bytes, path))
    }
}
