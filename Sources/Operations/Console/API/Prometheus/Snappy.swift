import ApusJSON
import ApusPrimitives

/// Decompresses Snappy's block format, which remote write uses (`format_description.txt` of google/snappy).
enum Snappy {
    /// The longest copy makes 64 bytes out of 3.
    private static let maxExpansion: Int = 22
    private static let invalid: Problem = .badRequest("The body is not in Snappy's block format.")

    /// - Throws: `Problem` 413 for a result of more than `limit` bytes, before it is allocated; 400 for invalid input.
    static func decompress(_ input: UnsafeRawBufferPointer, limit: Int) throws -> [UInt8] {
        var position: Int = 0
        guard let length = Varint.read(input, at: &position) else { throw invalid }
        guard length <= limit else { throw Problem.payloadTooLarge(limit: limit) }
        guard length <= input.count * maxExpansion else { throw invalid }
        return try [UInt8](unsafeUninitializedCapacity: Int(length)) { buffer, count in
            let output = UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: Int(length))
            guard expand(input, from: position, into: output) else { throw invalid }
            count = output.count
        }
    }

    /// Returns whether the elements fill `output` exactly.
    private static func expand(
        _ input: UnsafeRawBufferPointer, from start: Int, into output: UnsafeMutableRawBufferPointer
    ) -> Bool {
        guard let source = input.baseAddress, let target = output.baseAddress else { return start == input.count }
        var (position, written) = (start, 0)
        func littleEndian(_ width: Int) -> Int? {
            guard width <= input.count - position else { return nil }
            var (value, index) = (0, width)
            while index > 0 {
                index -= 1
                value = value << 8 | Int(input[position + index])
            }
            position += width
            return value
        }
        while position < input.count {
            let (kind, upper) = (input[position] & 3, Int(input[position] >> 2))
            position += 1
            if kind == 0 {
                guard let last = upper < 60 ? upper : littleEndian(upper - 59),
                    last < min(input.count - position, output.count - written)
                else { return false }
                (target + written).copyMemory(from: source + position, byteCount: last + 1)
                position += last + 1
                written += last + 1
                continue
            }
            guard let low = littleEndian(kind == 3 ? 4 : Int(kind)) else { return false }
            let offset: Int = kind == 1 ? (upper >> 3) << 8 | low : low
            let end: Int = written + (kind == 1 ? upper & 7 + 4 : upper + 1)
            guard offset > 0, offset <= written, end <= output.count else { return false }
            // A copy that is longer than its offset repeats what it has just written.
            let origin: Int = written - offset
            while written < end {
                let count: Int = min(written - origin, end - written)
                (target + written).copyMemory(from: target + origin, byteCount: count)
                written += count
            }
        }
        return written == output.count
    }
}
