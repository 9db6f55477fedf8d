extension JSONWriter {
    /// The bytes that have been written. An array would check its uniqueness for each of them, in a call of the runtime.
    struct Buffer: ~Copyable {
        private(set) var count: Int = 0
        private var capacity: Int
        private var base: UnsafeMutablePointer<UInt8>

        init(capacity: Int) {
            self.capacity = capacity
            base = .allocate(capacity: capacity)
        }

        deinit { base.deallocate() }

        /// The bytes are valid until the next write.
        var bytes: UnsafeBufferPointer<UInt8> { UnsafeBufferPointer(start: base, count: count) }

        /// Appends up to `maxCount` bytes. `write` gets the room for them, and returns their number.
        @inline(__always)
        mutating func append(maxCount: Int, _ write: (UnsafeMutableBufferPointer<UInt8>) -> Int) {
            if capacity - count < maxCount { grow(by: maxCount) }
            count += write(UnsafeMutableBufferPointer(start: base + count, count: maxCount))
        }

        @inline(__always)
        mutating func append(_ byte: UInt8) {
            append(maxCount: 1) { room in
                room[0] = byte
                return 1
            }
        }

        @inline(__always)
        mutating func append(contentsOf bytes: UnsafeBufferPointer<UInt8>) {
            append(maxCount: bytes.count) { room in
                UnsafeMutableRawBufferPointer(room).copyMemory(from: UnsafeRawBufferPointer(bytes))
                return bytes.count
            }
        }

        mutating func append(text: String) {
            var text: String = text
            text.withUTF8 { append(contentsOf: $0) }
        }

        /// Puts the members of the last object, which begin at `start`, into another order.
        mutating func rearrange(from start: Int, as members: ArraySlice<Output.Member>) {
            let length: Int = count - start
            // The room behind the end holds the old order meanwhile.
            if capacity - count < length { grow(by: length) }
            (base + count).initialize(from: base + start, count: length)
            var next: Int = start
            for member in members {
                if next > start {
                    base[next] = UInt8(ascii: ",")
                    next += 1
                }
                let quote: Int = member.start - 1
                (base + next).update(from: base + quote + length, count: member.end - quote)
                next += member.end - quote
            }
        }

        @inline(never)
        private mutating func grow(by needed: Int) {
            capacity = max(2 * capacity, count + needed)
            let larger: UnsafeMutablePointer<UInt8> = .allocate(capacity: capacity)
            larger.initialize(from: base, count: count)
            base.deallocate()
            base = larger
        }
    }
}
