package import ApusCoordination
import ApusDocuments
package import ApusText
import Foundation

package enum LocalFile {
    /// Reads a file, or the standard input for `-`, for a command that has `--encoding`. A `.text` file can have any
    /// bytes, unless `needsText` is set.
    package static func content(
        at path: String, format: ConfigFormat, encoding: TextEncoding, needsText: Bool = false
    ) throws(ConfigError) -> ConfigFileContent {
        let bytes: [UInt8] = try ConfigError.rethrowing(DocumentFile.bytes, path)
        guard format == .text, !needsText else {
            do {
                return ConfigFileContent(text: try TextFile.decode(bytes, as: encoding, option: "--encoding"))
            } catch {
                throw .invalid(error.description)
            }
        }
        // The bytes are stored as they are. Those that are Unicode can also be shown and compared as text.
        let text: String = (try? TextFile.decode(bytes)).flatMap { CombiningMarks.exceed(in: $0) ? nil : $0 } ?? ""
        guard !text.isEmpty || bytes.count <= ConfigFormat.maximumBytes else {
            throw .invalid("the file has \(bytes.count) bytes, the limit is \(ConfigFormat.maximumBytes)")
        }
        return ConfigFileContent(text: text, original: bytes.elementsEqual(text.utf8) ? nil : Data(bytes))
    }
}
