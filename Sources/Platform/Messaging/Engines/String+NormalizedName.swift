import Foundation

extension String {
    /// In NFC. Swift finds both spellings of an umlaut equal; hashes, databases and servers compare bytes.
    package var normalizedName: String { utf8.allSatisfy { $0 < 0x80 } ? self : precomposedStringWithCanonicalMapping }
}
