package import ApusPrimitives

/// The response to a sync: the state that the peer should have, and the parts that it lacks. Version 0 means none.
package struct FleetOffer: Equatable, Sendable {
    package var generation: Int
    package var digest: UInt32
    package var stable: Int
    /// The version of the fleet's canary.
    package var running: Int
    /// Whether the receiver is in the canary group.
    package var isChosen: Bool
    package var takenBack: Int
    package var settings: FleetSettings.Difference?
    package var updates: [ModelUpdate]
}

extension FleetOffer {
    package init(from reader: inout ByteReader) throws {
        self.init(
            generation: try reader.readCount(), digest: try reader.read(), stable: try reader.readCount(),
            running: try reader.readCount(), isChosen: try reader.readFlag(), takenBack: try reader.readCount(),
            settings: try reader.readFlag() ? FleetSettings.Difference(from: &reader) : nil,
            updates: try reader.readList(ModelUpdate.init))
    }

    package func write(to writer: inout ByteWriter) {
        writer.write(count: generation)
        writer.write(digest)
        writer.write(count: stable)
        writer.write(count: running)
        writer.write(flag: isChosen)
        writer.write(count: takenBack)
        writer.write(flag: settings != nil)
        settings?.write(to: &writer)
        writer.write(list: updates) { $0.write(to: &$1) }
    }
}
