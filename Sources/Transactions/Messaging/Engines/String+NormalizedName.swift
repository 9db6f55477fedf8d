import ApusText

extension String {
    /// In NFC. Swift finds both spellings of an umlaut equal; hashes, databases and servers compare bytes.
    package var normalizedName: String { nfc }
}
