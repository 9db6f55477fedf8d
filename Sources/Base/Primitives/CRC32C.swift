/// The Castagnoli checksum (RFC 3720, appendix B.4), as etcd, Kafka and iSCSI use it against damage on disk.
public struct CRC32C: Sendable {
    private var state: UInt32 = ~0

    public init() {}

    /// The checksum of all bytes so far.
    public var value: UInt32 { ~state }

    public mutating func update(_ bytes: some Sequence<UInt8>) {
        let updated = bytes.withContiguousStorageIfAvailable { Self.fold($0, into: state) }
        state = updated ?? bytes.reduce(state) { Self.step($0, $1) }
    }

    public static func checksum(_ bytes: some Sequence<UInt8>) -> UInt32 {
        var crc = CRC32C()
        crc.update(bytes)
        return crc.value
    }

    private static func fold(_ bytes: UnsafeBufferPointer<UInt8>, into start: UInt32) -> UInt32 {
        var state = start
        var index = 0
        // Eight bytes a step (Intel's "slicing by 8"): eight times fewer dependent look-ups than byte by byte.
        // Written out, because loops and generic conversions are very slow in a debug build.
        tables.withUnsafeBufferPointer { tables in
            guard let table = tables.baseAddress, let base = UnsafeRawPointer(bytes.baseAddress) else { return }
            var sum = Int(state)
            while index + 8 <= bytes.count {
                let chunk = base.loadUnaligned(fromByteOffset: index, as: Int.self).littleEndian ^ sum
                sum = table[0x700 | chunk & 0xFF] ^ table[0x600 | chunk &>> 8 & 0xFF]
                sum ^= table[0x500 | chunk &>> 16 & 0xFF] ^ table[0x400 | chunk &>> 24 & 0xFF]
                sum ^= table[0x300 | chunk &>> 32 & 0xFF] ^ table[0x200 | chunk &>> 40 & 0xFF]
                sum ^= table[0x100 | chunk &>> 48 & 0xFF] ^ table[chunk &>> 56 & 0xFF]
                index += 8
            }
            state = UInt32(sum)
        }
        while index < bytes.count {
            state = step(state, bytes[index])
            index += 1
        }
        return state
    }

    private static func step(_ state: UInt32, _ byte: UInt8) -> UInt32 {
        UInt32(tables[Int((state ^ UInt32(byte)) & 0xFF)]) ^ state >> 8
    }

    /// Eight tables of 256: table `k` advances a byte by `k` further zero bytes.
    private static let tables: [Int] = {
        var tables = [Int](repeating: 0, count: 8 * 256)
        for byte in 0..<256 {
            var entry = byte
            for _ in 0..<8 { entry = entry & 1 == 1 ? entry >> 1 ^ 0x82F6_3B78 : entry >> 1 }
            tables[byte] = entry
        }
        for index in 256..<tables.count {
            let before = tables[index - 256]
            tables[index] = tables[before & 0xFF] ^ before >> 8
        }
        return tables
    }()
}
