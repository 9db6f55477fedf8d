extension UInt8 {
    /// The value of this ASCII hexadecimal digit, in either case.
    package var hexDigit: UInt8? {
        if self &- 0x30 < 10 { return self &- 0x30 }
        let letter: UInt8 = (self | 0x20) &- 0x61
        return letter < 6 ? letter + 10 : nil
    }
}

extension Sequence<UInt8> {
    /// Two lowercase hexadecimal digits for each byte.
    package var hexDigits: String { map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined() }
}
