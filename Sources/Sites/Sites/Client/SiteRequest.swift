import ApusText

/// An HTTP request that any site can serve.
public struct SiteRequest: Sendable {
    public var method: String
    /// The path and query, beginning with a slash.
    public var path: String
    public var headers: [(name: String, value: String)]
    public var body: [UInt8]?

    public init(
        _ method: String = "GET", _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil
    ) {
        (self.method, self.path, self.headers, self.body) = (method, path, headers, body)
    }

    /// Whether the request may be retried at another site, because its method is safe or it has an `Idempotency-Key`.
    public var isRepeatable: Bool {
        ["GET", "HEAD", "OPTIONS", "TRACE"].contains(method)
            || headers.contains { $0.name.lowercased() == "idempotency-key" && !$0.value.trimmed.isEmpty }
    }
}

/// A site's response, and where it came from.
public struct SiteResponse: Sendable {
    public var status: Int
    public var headers: [(name: String, value: String)]
    public var body: [UInt8]
    /// The URL of the gateway that responded.
    public var url: String
    /// The site's name from the `Apus-Site` header, or else the `Site.name` that the client was given.
    public var site: String?
    /// The flags that follow the name in the `Apus-Site` header, such as `minority`.
    public var remarks: [String]
    /// The gateways that were tried before the responding gateway, each as text of the form `<url>: <failure>`.
    public var passedOver: [String] = []
}

/// The timeouts and limits of a `SiteClient`.
public struct SiteClientSettings: Sendable {
    /// The timeout of a request without a `Deadline`.
    public var timeout = Duration.seconds(30)
    /// After this long without a response, a request that is safe to repeat is also sent to the next gateway.
    public var attemptTimeout = Duration.seconds(1)
    /// The interval between probes of each gateway, while requests are being made.
    public var probeInterval = Duration.seconds(1)
    /// The URL path for health probes. Any status except 502 and 503 counts as healthy.
    public var probePath = "/site"
    public var maxResponseBytes = 16 << 20

    public init() {}
}
