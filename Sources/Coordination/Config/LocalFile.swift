package import ApusCoordination
import ApusDocuments
import ApusText
import Foundation

package enum LocalFile {
    /// - Parameter path: `-` is the standard input.
    package static func text(at path: String, format: ConfigFormat) throws(ConfigError) -> String {
        try content(at: path, format: format, needsText: true).text
    }

    /// Reads a file, or the standard input for `-`. A `.text` file can have any bytes, unless `needsText` is set.
    package static func content(at path: String, format: ConfigFormat, needsText: Bool = false)
        throws(ConfigError) -> ConfigFileContent
    {
        let bytes: [UInt8] = try ConfigError.rethrowing(DocumentFile.bytes, path)
        let unicode: String? = try? TextFile.decode(bytes)
        guard format == .text, !needsText else {
            let guess: String = "read as ISO 8859-1; if it is in another encoding, convert it to UTF-8"
            return ConfigFileContent(text: try format.text(of: bytes), warning: unicode == nil ? guess : nil)
        }
        // A binary file can happen to be valid UTF-16.
        let text: String = unicode.flatMap { $0.utf8.contains(0) || CombiningMarks.exceed(in: $0) ? nil : $0 } ?? ""
        guard !text.isEmpty || bytes.count <= ConfigFormat.maximumBytes else {
            throw .invalid("the file has \(bytes.count) bytes, the limit is \(ConfigFormat.maximumBytes)")
        }
        return ConfigFileContent(text: text, original: bytes.elementsEqual(text.utf8) ? nil : Data(bytes))
    }
}
