import ApusHTTP
import NIOCore

/// The head of a response, which each `ExchangeObserver` of the request may inspect and edit before it is sent.
struct Response {
    private(set) var head: ResponseHead
    /// Whether the gateway or one of its filters generated the response.
    let isOwn: Bool
    /// A reply that an observer sets to replace this response, for the remaining observers and for the client.
    var replacement: LocalReply?

    var status: Int { head.status }

    var length: Int? {
        switch head.body {
        case .none: 0
        case .bytes(let count): count
        case .chunked, .untilClose: nil
        }
    }

    /// The header fields, with names in lower case. Hop-by-hop and framing fields such as `Content-Length` are omitted.
    var fields: [(name: String, value: String)] {
        head.fields.filter(\.kind.isEditable).map { (head.text($0.name).lowercased(), head.text($0.value)) }
    }

    func header(_ name: String) -> String? { head.joinedValues(of: name) }
    func headers(_ name: String) -> [String] { head.values(of: name) }

    /// Applies edits to the head. If they are invalid, the response is replaced with a 502.
    mutating func edit(_ edits: HeadEdits) {
        var out = ByteBufferAllocator().buffer(capacity: 2 * head.bytes.readableBytes)
        head.bytes.withUnsafeReadableBytes { _ = out.writeBytes($0[Span(0, Int(head.statusSpan.end) + 2)]) }
        edits.write(head, to: &out) { _ in true }
        var edited = ResponseHead()
        guard edits.isValid, (try? edited.parse(out, forHead: false, maxFields: .max)) != nil else {
            replacement = .invalidHeader
            return
        }
        edited.body = head.body
        head = edited
    }

    /// Removes `Content-Length`, for an observer that changes the body.
    mutating func forgetLength() {
        for index in head.fields.indices where head.fields[index].kind == .contentLength {
            head.fields[index].kind = .hopByHop
        }
        if case .bytes = head.body { head.body = .chunked }
    }
}
