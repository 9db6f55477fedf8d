import ApusObservability
import ApusPrimitives

struct RecordContext: Equatable {
    var resource: [TelemetryAttribute] = []
    var scope: TelemetryScope?

    /// Empty for a record that has neither.
    var bytes: [UInt8] {
        guard self != RecordContext() else { return [] }
        var writer = ByteWriter()
        writer.write(resource.boundedForSharing)
        if let scope = scope?.bounded {
            writer.write(scope.name)
            writer.write(scope.version)
            writer.write(scope.attributes)
        }
        return writer.bytes
    }
}

extension RecordContext {
    init(_ bytes: ArraySlice<UInt8>) throws {
        self.init()
        var reader = ByteReader(bytes)
        if reader.remaining > 0 { resource = try reader.readAttributes() }
        guard reader.remaining > 0 else { return }
        scope = try TelemetryScope(
            name: reader.readString(), version: reader.readString(), attributes: reader.readAttributes())
    }
}
