import ApusObservability
import ApusPrimitives
import NIOCore
import NIOHTTP1

/// Writes the answer to one request. Used by one task.
struct HTTPReplier: Sendable {
    let channel: any Channel
    let request: HTTPRequestHead
    /// On every answer.
    var headers: HTTPHeaders = [:]

    func send(_ response: HTTPResponse) async throws {
        var headers = self.headers
        headers.add(contentsOf: response.headers)
        headers.replaceOrAdd(name: "Content-Length", value: String(response.body.readableBytes))
        write(response.status, headers)
        // The answer to HEAD tells the length of what it does not have.
        if request.method != .HEAD, response.body.readableBytes > 0 {
            channel.write(HTTPServerResponsePart.body(.byteBuffer(response.body)), promise: nil)
        }
        try await end()
    }

    /// Begins an answer of unknown length.
    func begin(_ status: HTTPResponseStatus, _ more: HTTPHeaders) async throws {
        var headers = self.headers
        headers.add(contentsOf: more)
        write(status, headers)
        channel.flush()
    }

    /// Waits until the system has taken it, so that a slow reader holds one message and no more.
    func write(_ bytes: ByteBuffer) async throws {
        try await channel.writeAndFlush(HTTPServerResponsePart.body(.byteBuffer(bytes))).get()
    }

    func end() async throws {
        try await channel.writeAndFlush(HTTPServerResponsePart.end(nil)).get()
    }

    private func write(_ status: HTTPResponseStatus, _ headers: HTTPHeaders) {
        let head = HTTPResponseHead(status, headers, answering: request, keepsOpen: request.keepsConnection)
        channel.write(HTTPServerResponsePart.head(head), promise: nil)
    }
}

extension HTTPResponseHead {
    /// As Go has it: in the client's version, and an HTTP/1.0 client is told that the connection goes on.
    ///
    /// - Parameter keepsOpen: whether more requests are taken; not if only the end of the connection can end the answer.
    init(_ status: HTTPResponseStatus, _ headers: HTTPHeaders, answering request: HTTPRequestHead, keepsOpen: Bool) {
        let isOld = request.version == .http1_0
        self.init(version: isOld ? .http1_0 : .http1_1, status: status, headers: headers)
        self.headers.replaceOrAdd(name: "Date", value: HTTPDate.now.description)
        // Each version says what does not go without saying.
        if isOld, keepsOpen, headers.contains(name: "Content-Length") {
            self.headers.replaceOrAdd(name: "Connection", value: "keep-alive")
        } else if !isOld, !keepsOpen {
            self.headers.replaceOrAdd(name: "Connection", value: "close")
        }
    }
}

extension HTTPRequestHead {
    /// Whether the client goes on with the connection. NIO's `isKeepAlive` overlooks a "close" beside "keep-alive" (RFC 9112, 9.3).
    fileprivate var keepsConnection: Bool {
        let options = headers[canonicalForm: "connection"].map { $0.lowercased() }
        return !options.contains("close") && (version != .http1_0 || options.contains("keep-alive"))
    }
}
