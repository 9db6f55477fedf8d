package enum EdgeName {
    package static let maxNameBytes = 63
    package static let maxKeyBytes = 256

    package static func check(_ name: String) throws(EdgeError) {
        guard (1...maxNameBytes).contains(name.utf8.count), name.utf8.allSatisfy(isAllowed) else {
            throw EdgeError(
                .invalid, "'\(name)' is not a name: use 1 to \(maxNameBytes) ASCII letters, digits, '-', '.' and '_'")
        }
    }

    /// Works on bytes for speed, because every tier checks the name in every report.
    private static func isAllowed(_ byte: UInt8) -> Bool {
        let (letter, digit) = ((byte | 0x20) &- UInt8(ascii: "a"), byte &- UInt8(ascii: "0"))
        return letter < 26 || digit < 10 || "-._".utf8.contains(byte)
    }

    package static func check(key: String) throws(EdgeError) {
        guard (1...maxKeyBytes).contains(key.utf8.count) else {
            throw EdgeError(.invalid, "a key has 1 to \(maxKeyBytes) bytes, not \(key.utf8.count)")
        }
    }
}
