/// Appends numbers and strings in gob, the binary format of Go's `encoding/gob`.
extension [UInt8] {
    mutating func gob(uint value: UInt64) {
        if value < 0x80 { return append(UInt8(truncatingIfNeeded: value)) }
        let width = (71 - value.leadingZeroBitCount) / 8
        append(UInt8(truncatingIfNeeded: -width))
        for shift in stride(from: 8 * (width - 1), through: 0, by: -8) {
            append(UInt8(truncatingIfNeeded: value >> UInt64(shift)))
        }
    }

    mutating func gob(int value: Int64) {
        gob(uint: UInt64(bitPattern: value < 0 ? ~value : value) << 1 | (value < 0 ? 1 : 0))
    }

    mutating func gob(double value: Double) { gob(uint: value.bitPattern.byteSwapped) }

    mutating func gob(_ text: String) {
        var text = text
        text.withUTF8 {
            gob(uint: UInt64($0.count))
            append(contentsOf: $0)
        }
    }

    mutating func gob(counted bytes: some Collection<UInt8>) {
        gob(uint: UInt64(bytes.count))
        append(contentsOf: bytes)
    }
}
