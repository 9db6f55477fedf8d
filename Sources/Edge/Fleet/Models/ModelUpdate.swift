import ApusPrimitives

/// A signed model in transit: complete, or as a delta to a version that the receiver has.
package struct ModelUpdate: Equatable, Sendable {
    package typealias Verifier = (_ signature: [UInt8], _ message: [UInt8]) -> Bool

    package var version: Int
    /// The version that `body` is a delta to, or 0 if `body` is the complete model.
    package var base: Int
    package var body: [UInt8]
    package var signature: [UInt8]

    package init(_ new: SignedModel, from old: SignedModel?) {
        let bytes = new.model.bytes
        let difference = old.flatMap { ByteDifference.from($0.model.bytes, to: bytes) }
        (version, signature, body) = (new.version, new.signature, difference ?? bytes)
        base = difference == nil ? 0 : old?.version ?? 0
    }

    /// Reconstructs the model, and verifies its signature before parsing it.
    func open(on held: [SignedModel], _ verify: Verifier) throws(ModelRejection) -> SignedModel {
        let old = held.first { $0.version == base }
        guard let bytes = base == 0 ? body : old.flatMap({ ByteDifference.apply(body, to: $0.model.bytes) }) else {
            throw ModelRejection(version: version, reason: .damaged)
        }
        guard verify(signature, SignedModel.message(version: version, bytes: bytes)) else {
            throw ModelRejection(version: version, reason: .signature)
        }
        guard let model = try? EdgeModel(bytes: bytes) else { throw ModelRejection(version: version, reason: .damaged) }
        return SignedModel(version: version, model: model, signature: signature)
    }

    init(from reader: inout ByteReader) throws {
        (version, base) = (try reader.readCount(), try reader.readCount())
        (body, signature) = (try reader.readBlob(), try reader.readBlob())
    }

    func write(to writer: inout ByteWriter) {
        writer.write(count: version)
        writer.write(count: base)
        writer.write(blob: body)
        writer.write(blob: signature)
    }
}

/// The reason why a node or a device rejected a model.
public struct ModelRejection: Error, Hashable, Sendable, CustomStringConvertible {
    public enum Reason: Int, Sendable {
        /// The signature is invalid: the model is forged, or was changed in transit.
        case signature = 1
        /// The model cannot be decoded.
        case damaged
        /// The model is not newer than a version that was already accepted.
        case replayed
    }

    public let version: Int
    public let reason: Reason

    public var description: String {
        switch reason {
        case .signature: "model \(version) has no valid signature"
        case .damaged: "model \(version) is damaged"
        case .replayed: "model \(version) is outdated or was rolled back"
        }
    }
}
