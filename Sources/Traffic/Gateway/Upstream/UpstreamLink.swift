import NIOCore

/// What carries one attempt to an instance: an HTTP/1.1 connection or an HTTP/2 stream.
protocol UpstreamLink: AnyObject {
    /// Whether more of the request can be sent; `Exchange.upstreamTakesMore` tells when it can again.
    var isWritable: Bool { get }

    /// Sends the head. The response goes to `exchange`.
    func begin(_ exchange: Exchange, _ request: Request, _ facts: ForwardedFacts)
    func send(_ piece: ByteBuffer)
    func sendEnd(_ trailers: Trailers?)
    func flush()
    /// The client takes more of the response again.
    func resumeReading()
    /// Calls off what the instance still does. The exchange hears nothing more.
    func close()
}
