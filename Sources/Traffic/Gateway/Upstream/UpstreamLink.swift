import NIOCore

/// The transport of one attempt to an instance: an HTTP/1.1 connection or an HTTP/2 stream.
protocol UpstreamLink: AnyObject {
    /// Whether more of the request can be sent. `Exchange.upstreamTakesMore` is called when it becomes true.
    var isWritable: Bool { get }

    /// Sends the request head. The response is delivered to `exchange`.
    func begin(_ exchange: Exchange, _ request: Request, _ facts: ForwardedFacts)
    func send(_ chunk: ByteBuffer)
    func sendEnd(_ trailers: Trailers?)
    func flush()
    /// Resumes reading the response, after a slow client has caught up.
    func resumeReading()
    /// Cancels the request at the instance. After this, the link makes no more callbacks to its `Exchange`.
    func close()
}
