import ApusAnomaly
import ApusPrimitives

extension SymptomJudge {
    private static let envelope = SnapshotEnvelope(signature: "apus-symptoms", version: 1)

    /// Restores the detectors of all metrics.
    ///
    /// Each skips as many samples as a warm-up has, because the services may have restarted too, and a cold start is
    /// not a symptom.
    ///
    /// - Parameter now: in milliseconds since 1970. A metric that has no sample within an hour of it is forgotten.
    /// - Throws: `AnomalySnapshotError`, or `ByteReader.Malformed`.
    package init(snapshot: [UInt8], at now: Int64) throws {
        self.init()
        var reader = ByteReader(try Self.envelope.open(snapshot))
        while reader.remaining > 0, metrics.count < Self.maximumMetrics {
            let place = Place(try reader.readString(), try reader.readOptionalString())
            let peer = try reader.readOptionalString()
            guard let signal = Signal(rawValue: try reader.readString()) else {
                throw AnomalySnapshotError(.unsupportedVersion, "the snapshot has a signal that this release lacks")
            }
            let detector = try AnomalyDetector(snapshot: reader.readBytes().array, settings: Self.measure(of: signal).0)
            metrics[Key(place: place, peer: peer, signal: signal)] = Metric(
                detector: detector, sampledAt: now, samplesToSkip: AnomalySettings.minWarmUpSamples)
        }
    }

    /// Returns what the detectors have learned, with a format version and a checksum. Current symptoms are left out.
    package func snapshot() -> [UInt8] {
        var writer = ByteWriter()
        for key in metrics.keys.sorted() {
            writer.write(key.place.service)
            writer.writeOptional(key.place.instance)
            writer.writeOptional(key.peer)
            writer.write(key.signal.rawValue)
            writer.write(Bytes(metrics[key]?.detector.snapshot() ?? []))
        }
        return Self.envelope.seal(writer.bytes)
    }
}

extension ByteWriter {
    fileprivate mutating func writeOptional(_ text: String?) {
        write(UInt8(text == nil ? 0 : 1))
        if let text { write(text) }
    }
}

extension ByteReader {
    fileprivate mutating func readOptionalString() throws(Malformed) -> String? {
        try read(UInt8.self) == 0 ? nil : try readString()
    }
}
