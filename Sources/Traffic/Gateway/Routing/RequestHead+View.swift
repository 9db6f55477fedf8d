import ApusHTTP
import ApusTraffic
import NIOCore

extension RequestHead {
    private static let root: StaticString = "/"

    /// Calls `body` with a view of the request. The path is not decoded. `destination`, if set, replaces the authority.
    @inline(__always)
    func withView<Result>(
        isTLS: Bool = false, from clientAddress: String = "", to destination: String? = nil,
        _ body: (RequestView) -> Result
    ) -> Result {
        bytes.withUnsafeReadableBytes { bytes in
            var view = RequestView(method: bytes[methodSpan], path: bytes[path])
            if path.count == 0 { view.path = UnsafeRawBufferPointer(start: Self.root.utf8Start, count: 1) }
            if let span = authority ?? host { view.authority = bytes[span] }
            if path.end < target.end { view.query = bytes[Span(Int(path.end) + 1, Int(target.end))] }
            if let first = fields.first { view.headerLines = bytes[Span(Int(first.name.start), bytes.count)] }
            (view.isTLS, view.clientAddress) = (isTLS, clientAddress)
            guard var destination else { return body(view) }
            return destination.withUTF8 {
                view.authority = UnsafeRawBufferPointer($0)
                return body(view)
            }
        }
    }
}

extension RequestView {
    func withPath<Result>(_ path: [UInt8], _ body: (RequestView) -> Result) -> Result {
        path.withUnsafeBytes {
            var view = self
            view.path = $0
            return body(view)
        }
    }
}
