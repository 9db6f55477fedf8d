package import ApusPrimitives

/// A message from a device to the center.
public struct EdgeReport: Hashable, Sendable {
    public enum Content: Hashable, Sendable {
        /// Arbitrary data of up to `maxEventBytes`.
        case event([UInt8])
        /// A labeled sample, which trains the next model and evaluates the canary.
        case outcome(EdgeSample)
    }

    package static let maxEventBytes = 16 * 1024

    /// The name in the device's credential.
    public let device: String
    /// A random ID that is new at each start, so that a cloned or restored device never reuses an identifier.
    public let stream: UInt64
    /// The sequence number within the stream, from 1.
    public let sequence: Int
    public let content: Content

    package init(device: String, stream: UInt64, sequence: Int, content: Content) throws(EdgeError) {
        try EdgeName.check(device)
        switch content {
        case .outcome(let sample): try EdgeSample.check(sample.features)
        case .event(let bytes):
            guard bytes.count <= Self.maxEventBytes else {
                throw EdgeError(.invalid, "an event has at most \(Self.maxEventBytes) bytes, not \(bytes.count)")
            }
        }
        (self.device, self.stream, self.sequence, self.content) = (device, stream, sequence, content)
    }

    package init(bytes: [UInt8]) throws {
        var reader = ByteReader(bytes)
        try self.init(
            device: reader.readString(), stream: reader.read(), sequence: reader.readCount(),
            content: reader.readFlag()
                ? .outcome(EdgeSample(reader.readFloats(), isAlarm: reader.readFlag())) : .event(reader.readBlob()))
    }

    package var bytes: [UInt8] { ByteWriter.bytes(write) }

    package var sample: EdgeSample? { if case .outcome(let sample) = content { sample } else { nil } }

    private func write(to writer: inout ByteWriter) {
        writer.write(device)
        writer.write(stream)
        writer.write(count: sequence)
        writer.write(flag: sample != nil)
        switch content {
        case .event(let bytes): writer.write(blob: bytes)
        case .outcome(let sample):
            writer.write(floats: sample.features)
            writer.write(flag: sample.isAlarm)
        }
    }

    package static func list(from reader: inout ByteReader) throws -> [EdgeReport] {
        try reader.readList { try EdgeReport(bytes: $0.readBlob()) }
    }

    package static func write(_ reports: [EdgeReport], to writer: inout ByteWriter) {
        writer.write(list: reports) { $1.write(blob: $0.bytes) }
    }
}
