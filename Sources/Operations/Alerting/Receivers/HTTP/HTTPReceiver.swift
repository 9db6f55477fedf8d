import ApusJSON

/// A kind of receiver that turns a notification into JSON requests, which an `HTTPSender` sends.
protocol HTTPReceiver: Sendable {
    /// The fields of this kind, besides those that all kinds have.
    static var fields: [String] { get }

    init(_ fields: ReceiverFields) throws

    func requests(for rendering: Rendering) throws -> [ReceiverRequest]

    /// Throws if the body of a successful response reports a failure.
    func check(_ body: [UInt8]) throws
}

extension HTTPReceiver {
    func check(_ body: [UInt8]) throws {}
}

struct ReceiverRequest: Sendable {
    let url: String
    let body: [UInt8]
    var isPut: Bool = false
    var contentType: String = "application/json"
    /// Replaces the credentials of `http_config`.
    var authorization: String?
}

extension ReceiverRequest {
    init(url: String, json: [String: JSONValue], authorization: String? = nil) throws {
        self.init(url: url, body: try JSONCoding.encode(JSONValue.object(json)), authorization: authorization)
    }
}

extension Secret {
    func url(path: String) throws -> String {
        let base: String = try value()
        return base + (base.hasSuffix("/") ? "" : "/") + path
    }
}
