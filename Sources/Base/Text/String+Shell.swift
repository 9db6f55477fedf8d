extension String {
    /// The text as one word of a POSIX shell, in quotes only if it needs them.
    package var quotedForShell: String {
        let isPlain =
            !isEmpty
            && utf8.allSatisfy { byte in
                byte >= 0x80 || Character(Unicode.Scalar(byte)).isLetter || (48...57).contains(byte)
                    || "/._-=:,+@%".utf8.contains(byte)
            }
        return isPlain ? self : "'\(replacing("'", with: "'\\''"))'"
    }
}
