/// Encodes field blocks (RFC 7541) for one direction of one connection.
///
/// An indexed field enters the dynamic table only if it fits without evicting anything. Indices therefore become
/// stable, and a block of indexed fields can be cached for as long as `generation` is unchanged.
struct HPACKEncoder: Sendable {
    private struct Entry {
        var known: HTTP2Name
        var hash: UInt32
        var start: Int
        var nameCount: Int
        var valueCount: Int

        var size: Int { nameCount + valueCount + HPACKDynamicTable.overhead }
    }

    /// The maximum table size that we use, even if the peer allows more.
    static let tableBytes = 4_096

    private var bytes: [UInt8] = []
    /// The oldest entry first.
    private var entries: [Entry] = []
    private var size = 0
    private var maxSize = Self.tableBytes
    /// The lowest limit since the last block, which the next must announce; nil if no size update is due.
    private var lowestLimit: Int?
    /// Changes whenever an index may stand for another field than before.
    private(set) var generation: UInt32 = 0

    mutating func setPeerLimit(_ limit: Int) {
        let limit = min(limit, Self.tableBytes)
        guard limit != maxSize || lowestLimit != nil else { return }
        lowestLimit = min(limit, lowestLimit ?? limit)
        maxSize = limit
        if size > limit {
            // Small tables are rare, so just clear the table and let it refill.
            bytes = []
            entries = []
            size = 0
            lowestLimit = 0
        }
        generation &+= 1
    }

    var owesUpdate: Bool { lowestLimit != nil }

    /// Returns an upper bound on the encoded size of `headers`.
    func bound(_ headers: HTTP2Headers) -> Int {
        headers.listBytes + headers.count * 2 * HPACKInteger.maxBytes + 2 * HPACKInteger.maxBytes
    }

    /// Writes the size updates that the next block must begin with.
    mutating func encodeUpdates(into output: UnsafeMutableRawPointer) -> Int {
        guard let lowest = lowestLimit else { return 0 }
        lowestLimit = nil
        var count = 0
        if lowest < maxSize { count += HPACKInteger.encode(lowest, prefixBits: 5, pattern: 0x20, into: output) }
        return count + HPACKInteger.encode(maxSize, prefixBits: 5, pattern: 0x20, into: output + count)
    }

    /// Writes the fields of `headers` to `output`, which has room for `bound`, and returns the number of bytes.
    mutating func encode(_ headers: HTTP2Headers, into output: UnsafeMutableRawPointer) -> Int {
        var written = 0
        for index in 0..<headers.count {
            let field = headers.field(index)
            written += headers.withName(at: index) { name in
                headers.withValue(at: index) { value in
                    encode(field.name, name, value, field.indexing, into: output + written)
                }
            }
        }
        return written
    }

    private mutating func encode(
        _ known: HTTP2Name, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer,
        _ indexing: HTTP2Headers.Indexing, into output: UnsafeMutableRawPointer
    ) -> Int {
        let nameIndex = Int(HPACKStaticTable.standard.firstIndex[Int(known.rawValue)])
        guard indexing == .indexed else {
            return literal(nameIndex, name, value, 4, indexing == .never ? 0x10 : 0, into: output)
        }
        if nameIndex > 0, let whole = Self.staticIndex(from: nameIndex, known, value) {
            return HPACKInteger.encode(whole, prefixBits: 7, pattern: 0x80, into: output)
        }
        let hash = Self.hash(name, value)
        if let index = find(hash, known, name, value) {
            let distance = entries.count - 1 - index
            return HPACKInteger.encode(
                HPACKStaticTable.count + 1 + distance, prefixBits: 7, pattern: 0x80, into: output)
        }
        guard insert(hash, known, name, value) else { return literal(nameIndex, name, value, 4, 0, into: output) }
        return literal(nameIndex, name, value, 6, 0x40, into: output)
    }

    private static func staticIndex(from first: Int, _ known: HTTP2Name, _ value: UnsafeRawBufferPointer) -> Int? {
        let entries = HPACKStaticTable.standard.entries
        var index = first
        while index <= HPACKStaticTable.count, entries[index].known == known {
            if value.isExactly(entries[index].value) { return index }
            index += 1
        }
        return nil
    }

    private func find(
        _ hash: UInt32, _ known: HTTP2Name, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer
    ) -> Int? {
        bytes.withUnsafeBytes { bytes in
            entries.firstIndex { entry in
                guard entry.hash == hash, entry.known == known, entry.valueCount == value.count,
                    entry.nameCount == name.count
                else { return false }
                let middle = entry.start + entry.nameCount
                return bytes[entry.start..<middle].elementsEqual(name)
                    && bytes[middle..<middle + entry.valueCount].elementsEqual(value)
            }
        }
    }

    private mutating func insert(
        _ hash: UInt32, _ known: HTTP2Name, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer
    ) -> Bool {
        let entry = Entry(
            known: known, hash: hash, start: bytes.count, nameCount: name.count, valueCount: value.count)
        guard size + entry.size <= maxSize else { return false }
        bytes.append(contentsOf: name)
        bytes.append(contentsOf: value)
        entries.append(entry)
        size += entry.size
        generation &+= 1
        return true
    }

    /// FNV-1a. Collisions are harmless, because matching entries are compared in full.
    private static func hash(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> UInt32 {
        var hash: UInt32 = 2_166_136_261
        for byte in name { hash = (hash ^ UInt32(byte)) &* 16_777_619 }
        for byte in value { hash = (hash ^ UInt32(byte)) &* 16_777_619 }
        return hash
    }

    private func literal(
        _ nameIndex: Int, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ prefixBits: Int,
        _ pattern: UInt8, into output: UnsafeMutableRawPointer
    ) -> Int {
        var count = HPACKInteger.encode(nameIndex, prefixBits: prefixBits, pattern: pattern, into: output)
        if nameIndex == 0 { count += Self.string(name, into: output + count) }
        return count + Self.string(value, into: output + count)
    }

    /// Writes a string literal, Huffman-coded if that is shorter (RFC 7541, section 5.2).
    private static func string(_ bytes: UnsafeRawBufferPointer, into output: UnsafeMutableRawPointer) -> Int {
        let coded = HPACKHuffman.encodedCount(bytes)
        if coded < bytes.count {
            let count = HPACKInteger.encode(coded, prefixBits: 7, pattern: 0x80, into: output)
            return count + HPACKHuffman.encode(bytes, into: output + count)
        }
        let count = HPACKInteger.encode(bytes.count, prefixBits: 7, pattern: 0, into: output)
        if let base = bytes.baseAddress { (output + count).copyMemory(from: base, byteCount: bytes.count) }
        return count + bytes.count
    }
}
