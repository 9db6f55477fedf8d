import ApusPrimitives

extension AnomalyDetector {
    static let envelope = SnapshotEnvelope(signature: "apus-detector", version: 1)

    /// Restores a detector, which then gives the same verdicts as the one that made the snapshot.
    ///
    /// The seasons stay in phase only if the times of later samples have the same origin as before, such as 1970.
    ///
    /// - Parameter settings: not part of a snapshot, so they may change between runs.
    /// - Throws: ``AnomalySnapshotError`` if the bytes are damaged, or in a format that this release does not read.
    public init(snapshot: [UInt8], settings: AnomalySettings = AnomalySettings()) throws(AnomalySnapshotError) {
        self.init(settings)
        var archive = StateArchive(reading: try Self.envelope.open(snapshot))
        transfer(&archive)
        guard archive.isComplete else {
            throw AnomalySnapshotError(.damaged, "the snapshot has a field that is missing, extra or out of range")
        }
    }

    /// Returns all that the detector has learned, with a format version and a checksum. The bytes are portable between
    /// machines.
    public func snapshot() -> [UInt8] {
        var archive = StateArchive()
        var copy = self
        copy.transfer(&archive)
        return Self.envelope.seal(archive.writer.bytes)
    }
}
