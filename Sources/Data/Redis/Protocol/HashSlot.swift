/// The slot of a key in a cluster. Source: redis.io, "Redis cluster specification", key distribution and hash tags.
enum HashSlot {
    static let count = 16_384

    /// CRC-16/XMODEM.
    private static let table: [UInt16] = (0..<256).map { (byte: UInt16) in
        (0..<8).reduce(byte << 8) { crc, _ in crc & 0x8000 == 0 ? crc << 1 : crc << 1 ^ 0x1021 }
    }

    static func of(text: String) -> Int { of(Array(text.utf8)[...]) }

    static func of(_ key: ArraySlice<UInt8>) -> Int {
        var hashed = key
        if let open = key.firstIndex(of: UInt8(ascii: "{")), let close = key[open...].firstIndex(of: UInt8(ascii: "}")),
            close > open + 1
        {
            hashed = key[open + 1..<close]
        }
        return Int(hashed.reduce(0) { (crc: UInt16, byte) in crc << 8 ^ table[Int(UInt8(crc >> 8) ^ byte)] }) % count
    }
}
