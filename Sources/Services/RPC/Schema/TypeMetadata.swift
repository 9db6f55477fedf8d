/// Reads the cases and stored properties of a type from the Swift runtime. Unlike `Mirror`, it needs no instance.
///
/// The offsets follow Swift's stable 64-bit ABI: see `swift/ABI/Metadata.h` and `swift/RemoteInspection/Records.h`.
package enum TypeMetadata {
    private typealias InjectTag = @convention(c) (UnsafeMutableRawPointer, UInt32, UnsafeRawPointer) -> Void

    private static let structKind: UInt = 0x200
    private static let enumKind: UInt = 0x201
    private static let hasEnumWitnesses: UInt32 = 0x20_0000

    package static func isEnum(_ type: any Any.Type) -> Bool { metadata(of: type).load(as: UInt.self) == enumKind }

    /// Returns the case names of an enum, with the cases that have associated values first; empty for other types.
    package static func caseNames(of type: any Any.Type) -> [String] {
        guard isEnum(type), let fields = target(of: descriptor(of: type) + 16) else { return [] }
        let recordSize = Int(fields.load(fromByteOffset: 10, as: UInt16.self))
        let count = Int(fields.load(fromByteOffset: 12, as: UInt32.self))
        return (0..<count).map { index in
            let record: UnsafeRawPointer = fields + 16 + index * recordSize
            return target(of: record + 8).map { String(cString: $0.assumingMemoryBound(to: CChar.self)) } ?? ""
        }
    }

    /// Returns an enum's cases in declaration order; empty if any case has associated values or `type` is not an enum.
    package static func cases<Value>(of type: Value.Type) -> [(name: String, value: Value)] {
        guard isEnum(type) else { return [] }
        let payloadCases: UInt32 = descriptor(of: type).load(fromByteOffset: 20, as: UInt32.self) & 0xFF_FFFF
        let witnesses: UnsafeRawPointer = metadata(of: type).load(fromByteOffset: -8, as: UnsafeRawPointer.self)
        guard payloadCases == 0, witnesses.load(fromByteOffset: 80, as: UInt32.self) & hasEnumWitnesses != 0 else {
            return []
        }
        let inject: InjectTag = witnesses.load(fromByteOffset: 104, as: InjectTag.self)
        let memory: UnsafeMutablePointer<Value> = .allocate(capacity: 1)
        defer { memory.deallocate() }
        // Skip the cases that are marked unavailable, for which the runtime stores no name.
        return caseNames(of: type).enumerated().filter { !$0.element.isEmpty }.map { tag, name in
            inject(UnsafeMutableRawPointer(memory), UInt32(tag), metadata(of: type))
            return (name, memory.move())
        }
    }

    package static func storedProperties(of type: any Any.Type) -> [String: any Any.Type] {
        guard type is AnyClass || metadata(of: type).load(as: UInt.self) == structKind else { return [:] }
        var properties: [String: any Any.Type] = [:]
        for index in 0..<propertyCount(of: type) {
            var field = FieldMetadata()
            let stored: any Any.Type = propertyType(of: type, at: index, &field)
            if let name = field.name { properties[String(cString: name)] = stored }
            field.free?(field.name)
        }
        return properties
    }

    private static func metadata(of type: any Any.Type) -> UnsafeRawPointer {
        unsafeBitCast(type, to: UnsafeRawPointer.self)
    }

    private static func descriptor(of type: any Any.Type) -> UnsafeRawPointer {
        metadata(of: type).load(fromByteOffset: 8, as: UnsafeRawPointer.self)
    }

    private static func target(of pointer: UnsafeRawPointer) -> UnsafeRawPointer? {
        let offset = Int(pointer.load(as: Int32.self))
        return offset == 0 ? nil : pointer + offset
    }
}

/// The standard library's `_FieldReflectionMetadata`.
private struct FieldMetadata {
    var name: UnsafePointer<CChar>?
    var free: (@convention(c) (UnsafePointer<CChar>?) -> Void)?
    var isStrong: Bool = false
    var isVar: Bool = false
}

@_silgen_name("swift_reflectionMirror_recursiveCount")
private func propertyCount(of type: any Any.Type) -> Int

@_silgen_name("swift_reflectionMirror_recursiveChildMetadata")
private func propertyType(of type: any Any.Type, at index: Int, _ field: UnsafeMutablePointer<FieldMetadata>)
    -> any Any.Type
