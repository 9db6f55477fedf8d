import ApusHTTP
import NIOCore

extension Request {
    func respond(_ response: LocalReply) {
        guard downstream != nil else { return }
        let response = isGRPC ? response.forGRPC : response
        guard let head = response.head(forHead: head.method == .head) else { return respond(.invalidHeader) }
        if responseBegan(head, isOwn: true), head.body != .none { responseContinued(ByteBuffer(bytes: response.body)) }
        responseEnded(nil)
    }

    /// Begins the response. Returns false if an observer has replaced it; the original body must then be discarded.
    func responseBegan(_ head: ResponseHead, isOwn: Bool) -> Bool {
        var response = Response(head: head, isOwn: isOwn)
        for index in (0..<listeningObservers).reversed() {
            observers[index].responseBegan(&response)
            guard response.replacement == nil else {
                replacement = response.replacement
                // This observer has replaced the response. The loop runs backwards, so `observers[index...]` have
                // already seen the original response. Mute them, so that they do not also see the replacement.
                mutedObservers = observers.count - index
                return false
            }
        }
        status = head.status
        if isGRPC, peer.role != nil { grpcStatus = head.values(of: "grpc-status").first.flatMap { Int($0) } }
        // Mute all observers during a tunnel. They expect an HTTP body, but a tunnel carries raw bytes.
        if isTunnel { mutedObservers = observers.count }
        hasResponseBody = head.body != .none
        downstream?.sendHead(response.head, of: self, isOwn: isOwn)
        return true
    }

    func responseContinued(_ chunk: ByteBuffer) {
        send(chunk, through: listeningObservers)
    }

    func responseEnded(_ trailers: Trailers?) {
        guard let downstream else { return }
        if let replacement = replacement.take() { return respond(replacement) }
        for index in (0..<listeningObservers).reversed() {
            if let last = observers[index].responseEnding(), hasResponseBody { send(last, through: index) }
        }
        if isGRPC, peer.role != nil, let trailers { grpcStatus = trailers.grpcStatus }
        finish(isComplete: true)
        downstream.sendEnd(trailers)
    }

    func truncate(_ code: HTTP2ErrorCode) {
        guard let downstream else { return }
        if status == 0 { status = 502 }
        finish(isComplete: false)
        downstream.truncate(code)
    }

    func finish(isComplete: Bool) {
        guard downstream != nil else { return }
        downstream = nil
        worker.ended(self)
        exchange = nil
        guard !observers.isEmpty else { return }
        let all = observers
        (observers, mutedObservers) = ([], 0)
        for observer in all.reversed() { observer.finished(status: status, isComplete: isComplete) }
    }

    private var listeningObservers: Int { observers.count - mutedObservers }

    private func send(_ chunk: ByteBuffer, through count: Int) {
        var chunk = chunk
        for index in (0..<count).reversed() where chunk.readableBytes > 0 { observers[index].responseContinued(&chunk) }
        // Skip an empty chunk, because in chunked encoding it would mark the end of the body.
        guard chunk.readableBytes > 0 else { return }
        responseBytes += chunk.readableBytes
        downstream?.send(chunk)
    }
}
