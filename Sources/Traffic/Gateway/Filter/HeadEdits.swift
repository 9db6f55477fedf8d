import ApusHTTP
import ApusTraffic
import NIOCore

/// Changes to a request or response head. Names are case-insensitive. Framing and hop-by-hop headers never change.
struct HeadEdits: Sendable {
    var remove: [String] = []
    var set: [(name: String, value: String)] = []
    var add: [(name: String, value: String)] = []
    /// The new path and query of a request.
    var target: String?
    var authority: String?
    /// The templates from which `set` and `add` are computed for each request; nil if no value has a variable.
    var templated: HeaderChanges?

    /// Whether the edits are free of characters that could inject another header or message.
    var isValid: Bool {
        add.allSatisfy(Field.isValid) && set.allSatisfy(Field.isValid)
            && target?.utf8.allSatisfy(ASCII.isTarget) != false && authority?.utf8.allSatisfy(ASCII.isTarget) != false
    }

    /// Writes the header fields of `head` with these edits applied, followed by the blank line that ends a head.
    func write(_ head: some MessageHead, to out: inout ByteBuffer, keeps: (FieldKind) -> Bool) {
        head.bytes.withUnsafeReadableBytes { bytes in
            for field in head.fields where field.kind != .connection && !field.isNominated(in: bytes) {
                guard keeps(field.kind), !field.kind.isEditable || !drops(bytes[field.name]) else { continue }
                out.writeBytes(bytes[field.line])
            }
        }
        for (name, value) in set + add where FieldKind(name).isEditable { out.writeField(name, value) }
        out.writeStaticString("\r\n")
    }

    private func drops(_ name: UnsafeRawBufferPointer) -> Bool {
        remove.contains { name.isName($0) } || set.contains { name.isName($0.name) }
    }
}

extension FieldKind {
    init(_ name: String) {
        var name = name
        self = name.withUTF8 { FieldKind(UnsafeRawBufferPointer($0)) }
    }

    var isEditable: Bool {
        switch self {
        case .hopByHop, .connection, .host, .contentLength, .transferEncoding, .expect, .upgrade: false
        default: true
        }
    }
}
