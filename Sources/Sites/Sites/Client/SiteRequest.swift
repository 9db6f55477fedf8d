import ApusText
import Foundation

/// An HTTP request for whichever site is best.
public struct SiteRequest: Sendable {
    public var method: String
    /// With the query; it begins with a slash.
    public var path: String
    public var headers: [(name: String, value: String)]
    public var body: [UInt8]?

    public init(
        _ method: String = "GET", _ path: String, headers: [(name: String, value: String)] = [], body: [UInt8]? = nil
    ) {
        (self.method, self.path, self.headers, self.body) = (method, path, headers, body)
    }

    /// Whether a second site may get it after a first has: its method is safe, or it has an `Idempotency-Key`.
    public var isRepeatable: Bool {
        ["GET", "HEAD", "OPTIONS", "TRACE"].contains(method)
            || headers.contains { $0.name.lowercased() == "idempotency-key" && !$0.value.trimmed.isEmpty }
    }
}

/// The answer of a site, and the way to it.
public struct SiteResponse: Sendable {
    public var status: Int
    public var headers: [(name: String, value: String)]
    public var body: [UInt8]
    /// Of the gateway that answered.
    public var url: String
    /// As its `Apus-Site` header says, else as the site file does.
    public var site: String?
    /// What follows the name in that header, such as `minority`.
    public var remarks: [String]
    /// The gateways that were tried before, each with what was wrong.
    public var passedOver: [String] = []
}

/// The pace and the bounds of a `SiteClient`.
public struct SiteClientSettings: Sendable {
    /// For a request without a `Deadline`.
    public var timeout = Duration.seconds(30)
    /// A repeatable request that has no answer after so long also goes to the next gateway; the first answer counts.
    public var attemptTimeout = Duration.seconds(1)
    /// While requests are made, each gateway is asked for `probePath` so often.
    public var probeInterval = Duration.seconds(1)
    /// Any answer but 502 and 503 counts as good.
    public var probePath = "/site"
    public var maxResponseBytes = 16 << 20

    public init() {}
}
