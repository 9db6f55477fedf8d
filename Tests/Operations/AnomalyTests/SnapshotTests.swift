import ApusPrimitives
import NAB
import Testing

@testable import ApusAnomaly

struct SnapshotTests {
    private static let settings = AnomalySettings(warmUpSamples: 12)

    /// Twelve days of hourly samples with a season, a fault that lasts, and a spike.
    private static var values: [Double] {
        var noise = Noise(seed: 1)
        var values: [Double] = noise.normal(288)
        for hour in values.indices where hour % 24 > 12 { values[hour] += 3 }
        for hour in 230..<245 { values[hour] += 50 }
        values[280] = -500
        return values
    }

    private static func snapshot(after count: Int) -> [UInt8] {
        var detector = AnomalyDetector(settings)
        for (hour, value) in values.prefix(count).enumerated() {
            _ = detector.observe(value, at: .zero + .seconds(3600 * hour))
        }
        return detector.snapshot()
    }

    private func code(_ bytes: [UInt8]) -> AnomalySnapshotError.Code? {
        do {
            _ = try AnomalyDetector(snapshot: bytes)
            return nil
        } catch {
            return error.code
        }
    }

    @Test func `a restored detector gives the same verdicts, also in a warm-up and in an anomaly`() throws {
        let expected = evaluate(Self.values, every: .seconds(3600), Self.settings)
        #expect(expected[235].isAnomalous && expected[280].isAlarm)
        var detector = AnomalyDetector(Self.settings)
        for (hour, value) in Self.values.enumerated() {
            if [0, 5, 100, 231, 236, 247, 279].contains(hour) {
                detector = try AnomalyDetector(snapshot: detector.snapshot(), settings: Self.settings)
            }
            #expect(detector.observe(value, at: .zero + .seconds(3600 * hour)) == expected[hour])
        }
    }

    @Test func `a truncated, extended or corrupted snapshot is rejected`() {
        let intact = Self.snapshot(after: 40)
        #expect(code(intact) == nil)
        for count in [0, 3, 14, 18, 19, intact.count - 1] { #expect(code(Array(intact.prefix(count))) == .damaged) }
        #expect(code(intact + [0]) == .damaged)
        for index in [0, 13, 15, intact.count / 2, intact.count - 1] {
            var bytes = intact
            bytes[index] ^= 1
            #expect(code(bytes) == .damaged)
        }
    }

    @Test func `a valid checksum does not excuse another version or a field out of range`() throws {
        let format = AnomalyDetector.envelope
        let content = Array(try format.open(Self.snapshot(after: 0)))
        #expect(code(SnapshotEnvelope(signature: "apus-detector", version: 2).seal(content)) == .unsupportedVersion)
        for wrong in [content + [0], Array(content.dropLast()), [UInt8](repeating: 0xFF, count: content.count)] {
            #expect(code(format.seal(wrong)) == .damaged)
        }
    }

    /// If this fails, stored snapshots are no longer read as they were written: raise the version, and migrate.
    @Test func `format 1 keeps its layout`() throws {
        var detector = AnomalyDetector()
        for index in 0..<100 { _ = detector.observe(Double(index * index % 17), at: .zero + .seconds(600 * index)) }
        let content = try AnomalyDetector.envelope.open(detector.snapshot())
        #expect(content.count == 13_363)
        #expect(CRC32C.checksum(content) == 168_425_433)
    }
}
