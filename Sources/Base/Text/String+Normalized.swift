import Foundation

extension String {
    /// The text in NFC, computed in linear time. Swift finds both spellings of an umlaut equal; hashes, databases and
    /// servers compare bytes.
    package var nfc: String {
        utf8.allSatisfy { $0 < 0x80 } ? self : normalizable.precomposedStringWithCanonicalMapping
    }

    /// The text in NFKC, computed in linear time.
    package var nfkc: String { normalizable.precomposedStringWithCompatibilityMapping }

    /// Short text stays as it is, because stored password hashes and keys depend on its exact normal form.
    private var normalizable: String {
        utf8.count <= CombiningMarks.maxUncheckedBytes ? self : CombiningMarks.bounded(self)
    }
}
