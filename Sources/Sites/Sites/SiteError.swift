/// An error in a site file, a `SiteKey`, a request or a failover drill.
public struct SiteError: Error, Hashable, CustomStringConvertible {
    public struct Code: Hashable, Sendable {
        public let rawValue: String

        /// A file cannot be read or written, or is invalid. The message names the file and, if known, the line.
        package static let invalidFile = Code(rawValue: "invalid file")
        /// The `SiteMap` has no such site or endpoint, or a URL or an HTTP request is malformed.
        package static let invalidRequest = Code(rawValue: "invalid request")
        /// An endpoint cannot listen on its address.
        package static let cannotListen = Code(rawValue: "cannot listen")
        /// No endpoint or gateway responded.
        public static let unreachable = Code(rawValue: "unreachable")
        /// A request that is not safe to repeat was sent and got no response. It may have taken effect.
        public static let outcomeUnknown = Code(rawValue: "outcome unknown")
        /// A failover drill was rejected: no other site is up, or a `.fail` drill would leave no majority of the sites.
        public static let refused = Code(rawValue: "refused")
    }

    public let code: Code
    public let description: String

    init(_ code: Code, _ description: String) {
        (self.code, self.description) = (code, description)
    }
}
