import ApusBolt
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@Suite struct BoltTests {
    private typealias Buckets = [String: [String: [UInt8]]]

    private func written(_ buckets: Buckets) throws -> Data {
        let folder = try TemporaryDirectory()
        let url = folder.url.appending(path: "db")
        #expect(FileManager.default.createFile(atPath: url.path(percentEncoded: false), contents: nil))
        let file = try FileHandle(forWritingTo: url)
        var writer = try BoltWriter(file)
        for (name, values) in buckets.sorted(by: { $0.key < $1.key }) {
            let entries = values.map { (key: Array($0.key.utf8), value: $0.value) }
            try writer.write(bucket: name, entries.sorted { $0.key.lexicographicallyPrecedes($1.key) })
        }
        let size = try writer.finish(transaction: 3)
        try file.close()
        let data = try Data(contentsOf: url)
        #expect(data.count == size)
        return data
    }

    private func read(_ data: Data) throws -> Buckets {
        let reader = try BoltReader(data)
        var buckets: Buckets = [:]
        try reader.forEachBucket { name, root in
            buckets[name] = [:]
            try reader.forEach(in: root) { buckets[name]?[String(decoding: $0, as: UTF8.self)] = [UInt8]($1) }
        }
        return buckets
    }

    /// From no key to several levels of pages, with values longer than a page.
    private func buckets(seed: UInt64) -> Buckets {
        var random = SeededRandom(seed: seed)
        var buckets: Buckets = [:]
        for bucket in 0..<Int.random(in: 0...5, using: &random) {
            buckets["bucket \(bucket)"] = [:]
            for _ in 0..<Int.random(in: 0...(Bool.random(using: &random) ? 3 : 2_000), using: &random) {
                let length = Int.random(
                    in: 0...(Int.random(in: 0..<50, using: &random) == 0 ? 20_000 : 60), using: &random)
                let key = "key \(UInt32.random(in: .min ... .max, using: &random))"
                buckets["bucket \(bucket)"]?[key] = [UInt8](repeating: UInt8(length & 0xFF), count: length)
            }
        }
        return buckets
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>) func aDatabaseSurvivesTheRoundTrip(seed: UInt64) throws {
        let buckets = buckets(seed: seed)
        #expect(try read(written(buckets)) == buckets)
    }

    @Test func damageNeverTraps() throws {
        let whole = try written(buckets(seed: 3))
        var random = SeededRandom(seed: 4)
        for _ in 0..<300 {
            var damaged = whole.prefix(Int.random(in: 0...whole.count, using: &random))
            if Bool.random(using: &random) { damaged = whole }
            for _ in 0..<3 where !damaged.isEmpty {
                let page = Int.random(in: 0...damaged.count / 4_096, using: &random)
                let offset = min(damaged.count - 1, page * 4_096 + Int.random(in: 0..<64, using: &random))
                damaged[offset] = .random(in: .min ... .max, using: &random)
            }
            _ = try? read(damaged)
        }
    }

    @Test func otherDataIsRejected() {
        #expect(throws: BoltError.self) { try BoltReader(Data("hello".utf8)) }
        #expect(throws: BoltError.self) { try BoltReader(Data(count: 100_000)) }
    }
}
