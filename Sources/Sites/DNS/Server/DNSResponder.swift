package import ApusPrimitives
package import NIOCore

/// The query handler of a `DNSServer`. It is called on the threads that read the sockets, and must not block.
package protocol DNSResponder: Sendable {
    /// Returns nil to drop the query.
    func answer(_ query: DNSQuery, from source: IPAddress, isDatagram: Bool) -> DNSResponse?
}

extension DNSResponder {
    /// Nil for a message that gets no response.
    package func respond(to message: ByteBuffer, from source: IPAddress = .unspecified, isDatagram: Bool)
        -> ByteBuffer?
    {
        var encoder = DNSEncoder()
        return respond(to: message, from: source, isDatagram: isDatagram, into: &encoder) ? encoder.message : nil
    }

    func respond(to message: ByteBuffer, from source: IPAddress, isDatagram: Bool, into encoder: inout DNSEncoder)
        -> Bool
    {
        guard let query = DNSQuery(message), let response = answer(query, from: source, isDatagram: isDatagram) else {
            return false
        }
        encoder.encode(response, for: query, isDatagram: isDatagram)
        return true
    }
}
