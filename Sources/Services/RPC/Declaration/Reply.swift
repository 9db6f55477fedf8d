public import HTTPTypes

/// The output of a method that chooses the status or the headers of its REST response.
///
///     Reply(order, status: .created, headers: ["Location": "/orders/\(order.id)"])
///
/// REST sends the status, the headers, and the JSON of `body`. Peers and the other protocols get the whole value.
///
/// Any text is safe in a header, because REST percent-encodes control characters and those beyond ASCII. It omits and logs
/// a header that has an invalid name, or that belongs to the connection, such as `Content-Length`.
public struct Reply<Body: Codable & Sendable>: Codable, Sendable {
    private enum CodingKeys: String, CodingKey {
        case code = "status"
        case headers, body
    }

    private var code: Int?
    private var headers: [ReplyHeader] = []
    /// The value that REST sends as JSON; nil for a redirect.
    public var body: Body?

    /// The status. A handler may leave it nil, and callers then get the first one that the method declares.
    public var status: HTTPResponse.Status? {
        get { code.flatMap { (0...999).contains($0) ? HTTPResponse.Status(code: $0) : nil } }
        set { code = newValue?.code }
    }

    /// Creates a reply with a body.
    public init(_ body: Body, status: HTTPResponse.Status? = nil, headers: [String: String] = [:]) {
        self.init(optional: body, status: status, headers: headers)
    }

    /// Creates a reply that has no body.
    public init(status: HTTPResponse.Status? = nil, headers: [String: String] = [:]) where Body == NoContent {
        self.init(optional: nil, status: status, headers: headers)
    }

    private init(optional body: Body?, status: HTTPResponse.Status?, headers: [String: String]) {
        self.body = body
        code = status?.code
        self.headers = headers.sorted { $0.key < $1.key }.map { ReplyHeader(name: $0.key, value: $0.value) }
    }

    /// Returns a reply without a body that sends the client to another address.
    ///
    /// - Parameters:
    ///   - location: a path or a URL. Check one that a user has supplied, or it can lead to any site.
    ///   - status: from 300 to 399. The method should declare it.
    public static func redirect(to location: String, status: HTTPResponse.Status = .seeOther) -> Reply {
        Reply(optional: nil, status: status, headers: ["Location": location])
    }

    /// The first value of a header, whose name may be in any case. Setting it replaces all values.
    public subscript(header name: String) -> String? {
        get { values(ofHeader: name).first }
        set {
            headers.removeAll { $0.isNamed(name) }
            if let newValue { addHeader(name, newValue) }
        }
    }

    /// Returns all values of a header, such as `Set-Cookie`, in order.
    public func values(ofHeader name: String) -> [String] { headers.filter { $0.isNamed(name) }.map(\.value) }

    /// Adds a value to a header, and keeps those that it has.
    public mutating func addHeader(_ name: String, _ value: String) {
        headers.append(ReplyHeader(name: name, value: value))
    }
}

extension Reply: Equatable where Body: Equatable {}

/// One header line of a `Reply`.
struct ReplyHeader: Codable, Equatable, Sendable {
    let name: String
    let value: String

    func isNamed(_ other: String) -> Bool { name.lowercased() == other.lowercased() }
}

/// A `Reply` with any type of body.
protocol AnyReply: Sendable {
    static var bodyType: any Decodable.Type { get }
    var status: HTTPResponse.Status? { get set }
}

extension Reply: AnyReply {
    static var bodyType: any Decodable.Type { Body.self }
}
