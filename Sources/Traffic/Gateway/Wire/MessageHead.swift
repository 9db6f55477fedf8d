import ApusHTTP
import NIOCore

protocol MessageHead {
    var bytes: ByteBuffer { get }
    var fields: [Field] { get }
}

extension RequestHead: MessageHead {}
extension ResponseHead: MessageHead {}

extension MessageHead {
    func text(_ span: Span) -> String { bytes.withUnsafeReadableBytes { $0[span].text } }

    /// Returns the values of a header. A header that `Connection` lists as hop-by-hop counts as absent, so that the
    /// gateway never bases a decision on a header that the service will not receive.
    func values(of name: String) -> [String] {
        bytes.withUnsafeReadableBytes { bytes in
            fields.compactMap { bytes[$0.name].isName(name) && !$0.isNominated(in: bytes) ? bytes[$0.value].text : nil }
        }
    }

    func joinedValues(of name: String) -> String? {
        let values = values(of: name)
        return values.count > 1 ? values.joined(separator: ", ") : values.first
    }

    func announceChunks(to out: inout HeadWriter) {
        out.writeStaticString("transfer-encoding: chunked\r\n")
        for names in values(of: "trailer") { out.writeLine("trailer: ", names) }
    }
}

extension Field {
    /// The span of the whole line, including its CR LF.
    var line: Span { Span(Int(name.start), Int(end)) }

    /// Returns whether a field that is normally forwarded was marked as hop-by-hop, for example because `Connection`
    /// lists it.
    func isNominated(in bytes: UnsafeRawBufferPointer) -> Bool {
        kind == .hopByHop && FieldKind(bytes[name]) != .hopByHop
    }

    static func isValid(_ field: (name: String, value: String)) -> Bool {
        !field.name.isEmpty && field.name.utf8.allSatisfy(ASCII.isToken)
            && field.value.utf8.allSatisfy(ASCII.isFieldValue)
    }
}

extension UnsafeRawBufferPointer {
    func isName(_ name: String) -> Bool {
        var name = name
        return count == name.utf8.count && name.withUTF8 { isSameText(as: UnsafeRawBufferPointer($0)) }
    }
}

extension ByteBuffer {
    mutating func writeField(_ name: String, _ value: String) {
        writeString(name)
        writeStaticString(": ")
        writeString(value)
        writeStaticString("\r\n")
    }

    /// Appends the bytes that a channel has read, without copying if this buffer has no unread bytes.
    mutating func appendInput(_ bytes: ByteBuffer) {
        guard readableBytes > 0 else { return self = bytes }
        if readerIndex > readableBytes { discardReadBytes() }
        writeImmutableBuffer(bytes)
    }
}
