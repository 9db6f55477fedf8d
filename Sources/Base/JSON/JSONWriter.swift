import ApusText
import Foundation

/// Encodes as `JSONCoding.encode` does, byte for byte, several times as fast.
///
/// It handles only common values. If it fails, the caller falls back to that encoder.
final class JSONWriter: Encoder {
    struct Failure: Error {}

    /// Room for a typical response, within the sizes that the allocator caches for each thread.
    private static let initialBytes = 960
    private static let initialMembers = 24
    /// The members of an object of up to this size are sorted in place.
    private static let maxInsertionSort: Int = 24

    final class Output {
        struct Member {
            /// The offset of the name, after its opening quote.
            let start: Int
            let nameEnd: Int
            var end: Int
        }

        // Accesses never overlap, and exclusivity checks would cost as much as the writing itself.
        @exclusivity(unchecked) var text: Buffer = Buffer(capacity: JSONWriter.initialBytes)
        let dates: ISOTime.Precision
        /// The members of all open objects, those of the innermost last.
        @exclusivity(unchecked) var members: [Member] = []
        /// Set if the value needs the fallback. A flag is needed because the encoded type may swallow the error.
        @exclusivity(unchecked) var isUnusual = false
        /// The top of a stack of writers that have finished their values. The next value at a depth gets the same one.
        @exclusivity(unchecked) fileprivate var idleWriter: JSONWriter?

        init(_ dates: ISOTime.Precision = .exact) { self.dates = dates }

        func unusual() -> Failure {
            isUnusual = true
            return Failure()
        }
    }

    private enum Kind { case object, array, single }

    private final class KeptContainer<Key: CodingKey> {
        let container: KeyedEncodingContainer<Key>

        init(_ container: KeyedEncodingContainer<Key>) { self.container = container }
    }

    let output: Output
    @exclusivity(unchecked) private var kind: Kind?
    @exclusivity(unchecked) private var start: Int = 0
    @exclusivity(unchecked) private var firstMember: Int = 0
    /// The next writer in the stack of `Output.idleWriter`.
    @exclusivity(unchecked) private var nextIdle: JSONWriter?
    @exclusivity(unchecked) private var isReused: Bool = false
    /// A `KeptContainer` for each type of key. Making a container costs as much as writing several members.
    @exclusivity(unchecked) private var containers: [(key: ObjectIdentifier, kept: AnyObject)] = []

    private init(_ output: Output) { self.output = output }

    /// - Returns: nil if the caller should fall back to `JSONEncoder`.
    static func encode(_ value: some Encodable, dates: ISOTime.Precision = .exact) -> [UInt8]? {
        let output = Output(dates)
        output.members.reserveCapacity(initialMembers)
        defer { releaseWriters(of: output) }
        guard (try? write(value, to: output)) != nil, !output.isUnusual else { return nil }
        return Array(output.text.bytes)
    }

    /// Returns an encoder for unsupported features. It discards its output, and forces the fallback.
    static func discarding(_ output: Output) -> JSONWriter {
        output.isUnusual = true
        let discarded = Output()
        // That keeps it from getting idle writers, which nobody would release.
        discarded.isUnusual = true
        return JSONWriter(discarded)
    }

    /// Breaks the cycles of references between the output, its idle writers and their containers.
    private static func releaseWriters(of output: Output) {
        while let writer = output.idleWriter {
            output.idleWriter = writer.nextIdle
            writer.containers = []
        }
    }

    static func write<Value: Encodable>(_ value: Value, to output: Output) throws {
        if try output.writeScalar(value) { return }
        let writer: JSONWriter = output.idleWriter ?? JSONWriter(output)
        writer.beginValue()
        defer { writer.endValue() }
        do { try value.encode(to: writer) } catch { throw output.unusual() }
        try writer.finish()
    }

    private func beginValue() {
        output.idleWriter = nextIdle
        nextIdle = nil
        kind = nil
        start = output.text.count
        firstMember = output.members.count
    }

    private func endValue() {
        guard !output.isUnusual else {
            containers = []
            return
        }
        isReused = true
        nextIdle = output.idleWriter
        output.idleWriter = self
    }

    private func finish() throws {
        guard !output.isUnusual else { throw Failure() }
        switch kind {
        case .object:
            try sortMembers()
            output.members.removeLast(output.members.count - firstMember)
            output.text.append(UInt8(ascii: "}"))
        case .array: output.text.append(UInt8(ascii: "]"))
        case .single: if output.text.count == start { throw output.unusual() }
        case nil: throw output.unusual()
        }
    }

    private func begin(_ kind: Kind) -> Bool {
        guard self.kind == nil else { return self.kind == kind && kind == .object }
        self.kind = kind
        if kind != .single { output.text.append(kind == .object ? UInt8(ascii: "{") : UInt8(ascii: "[")) }
        return true
    }

    // MARK: Encoder

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        if !begin(.object) { output.isUnusual = true }
        let key = ObjectIdentifier(type)
        for entry in containers where entry.key == key {
            return unsafeDowncast(entry.kept, to: KeptContainer<Key>.self).container
        }
        return makeContainer(for: key)
    }

    /// Inlined, it would cost its caller the look-ups of metadata that a kept container saves.
    @inline(never)
    private func makeContainer<Key: CodingKey>(for key: ObjectIdentifier) -> KeyedEncodingContainer<Key> {
        let container = KeyedEncodingContainer(JSONMembersWriter<Key>(writer: self))
        // A small document would not use it again.
        if isReused { containers.append((key, KeptContainer(container))) }
        return container
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        if !begin(.array) { output.isUnusual = true }
        return JSONElementsWriter(output: output)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer {
        if !begin(.single) { output.isUnusual = true }
        return JSONSingleWriter(output: output)
    }

    // MARK: Members

    @inline(__always)
    func member(_ name: String, _ write: (Output) throws -> Void) throws {
        let index = try beginMember(name)
        try write(output)
        guard output.members.count == index + 1 else { throw output.unusual() }
        output.members[index].end = output.text.count
    }

    /// - Returns: the member's index in `output.members`.
    private func beginMember(_ name: String) throws -> Int {
        if output.members.count > firstMember { output.text.append(UInt8(ascii: ",")) }
        output.text.append(UInt8(ascii: "\""))
        let nameStart = output.text.count
        try output.writeName(name)
        output.members.append(.init(start: nameStart, nameEnd: output.text.count, end: 0))
        output.text.append(UInt8(ascii: "\""))
        output.text.append(UInt8(ascii: ":"))
        return output.members.count - 1
    }

    /// Sorts the members by name, as `JSONCoding.encode` does.
    private func sortMembers() throws {
        let output: Output = output
        let text: UnsafeBufferPointer<UInt8> = output.text.bytes
        let first: Int = firstMember
        var hasMoved: Bool = output.members.count - first > Self.maxInsertionSort
        var hasDuplicate: Bool = false
        func isBefore(_ one: Output.Member, _ other: Output.Member) -> Bool {
            let length: Int = one.nameEnd - one.start
            let otherLength: Int = other.nameEnd - other.start
            for offset in 0..<min(length, otherLength) where text[one.start + offset] != text[other.start + offset] {
                return text[one.start + offset] < text[other.start + offset]
            }
            if length == otherLength { hasDuplicate = true }
            return length < otherLength
        }
        output.members.withUnsafeMutableBufferPointer { all in
            var members = UnsafeMutableBufferPointer(rebasing: all[first...])
            if hasMoved { return members.sort(by: isBefore) }
            for var index in members.indices {
                while index > 0, isBefore(members[index], members[index - 1]) {
                    members.swapAt(index, index - 1)
                    index -= 1
                    hasMoved = true
                }
            }
        }
        // A duplicate name needs the fallback, which keeps the last value.
        if hasDuplicate { throw output.unusual() }
        if hasMoved { output.text.rearrange(from: start + 1, as: output.members[first...]) }
    }
}
