import ApusPrimitives
import Testing

@testable import ApusKV

@Suite struct PastVersionsTests {
    /// Mostly equal bytes, so that the shared prefix and suffix often meet; of sizes on both sides of the bound.
    private func value(using random: inout SeededRandom) -> Bytes {
        let bound = PastVersions.maximumPackedValueBytes
        let sizes = [0, 1, 2, 3, 5, 8, 127, 128, 300, bound, bound + 1]
        var bytes = [UInt8](repeating: 7, count: sizes[Int.random(in: sizes.indices, using: &random)])
        for _ in 0..<Int.random(in: 0...2, using: &random) {
            if let index = bytes.indices.randomElement(using: &random) { bytes[index] = 0xFF }
        }
        return Bytes(bytes)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `old versions read as they were written, also after compactions`(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var store = KVStore()
        let leases = try [.min, .max].map { try store.grant(LeaseID($0), ttlSeconds: 5, at: .zero).id } + [.none]
        var written: [KeyValue] = []
        for step in 0..<400 {
            let key = Bytes("k\(Int.random(in: 0..<3, using: &random))")
            if step.isMultiple(of: 37) { try store.delete(.key(key)) }
            try store.put(key, value(using: &random), lease: leases[step % 3])
            written.append(try #require(try store.get(key)))
        }
        store.recent = PersistentMap()
        while let from = written.first?.modRevision {
            try store.compact(at: from)
            #expect(try written.map { try store.get($0.key, at: $0.modRevision.rawValue) } == written)
            for range in [KeyRange.all, .key("k1")] {
                let puts = try store.events(in: range, from: from, limit: .max).events.filter { $0.kind == .put }
                #expect(puts.map(\.kv) == written.filter { range.contains($0.key) })
            }
            written = Array(written.dropFirst(67))
        }
    }

    @Test func `a run is bounded in versions and in bytes`() throws {
        var (alike, different) = (KVStore(), KVStore())
        for byte: UInt8 in 0...32 {
            try alike.put("k", Bytes([UInt8](repeating: 0, count: 511) + [byte]))
            try different.put("k", Bytes([UInt8](repeating: byte, count: 512)))
        }
        #expect(alike.past.runs.count == 32 / PackedVersions.maximumVersions)
        #expect(different.past.runs.count == 32 * 512 / PackedVersions.maximumBytes)
    }
}

extension PastVersions {
    var count: Int { sequence(state: cursor()) { $0.next() }.count { _ in true } }
}
