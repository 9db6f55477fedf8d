/// The input of a policy decision: an HTTP request, or a plain TCP connection.
public struct MeshRequest: Sendable {
    public struct HTTP: Sendable {
        /// `Host` or `:authority` as it was sent, with its port.
        public var host: String
        public var method: String
        /// The target as it was sent: not decoded, and with its query.
        public var path: String
        /// Looks up a header by its lowercase name, ignoring the case in which it was sent. Returns nil if it is
        /// absent, and joins repeated values with `,` (those of `cookie` may be joined with `; `).
        public var header: @Sendable (String) -> String?
        /// Returns the names of all headers, in lower case. Without it, a `CUSTOM` policy sends and removes only the
        /// headers that its provider names in full.
        public var headerNames: (@Sendable () -> [String])?

        public init(
            host: String, method: String, path: String, header: @escaping @Sendable (String) -> String? = { _ in nil }
        ) {
            (self.host, self.method, self.path, self.header) = (host, method, path, header)
        }
    }

    /// The verified SPIFFE ID of the peer, with or without `spiffe://`; nil for plaintext.
    public var principal: String?
    /// The IP address of the peer, without a port.
    public var sourceAddress: String
    /// The IP address that the peer connected to.
    public var destinationAddress: String
    /// The port of the workload.
    public var port: Int
    /// The HTTP request; nil for plain TCP.
    public var http: HTTP?

    public init(
        principal: String?, sourceAddress: String = "", destinationAddress: String = "", port: Int, http: HTTP? = nil
    ) {
        (self.principal, self.sourceAddress, self.destinationAddress) = (principal, sourceAddress, destinationAddress)
        (self.port, self.http) = (port, http)
    }
}
