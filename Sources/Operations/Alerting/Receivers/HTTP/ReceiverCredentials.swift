import ApusDocuments
import ApusJSON
import ApusText

indirect enum ReceiverCredentials: Sendable {
    case login(user: Secret?, password: Secret?)
    case token(scheme: String, Secret?)
    /// The client credentials grant of OAuth 2.0. Each notification fetches its own token.
    case oauth(HTTPSender, tokenURL: Secret, clientID: String, secret: Secret?, form: String)

    static let fields: [String] = ["basic_auth", "authorization", "oauth2"] + Secret.fields("bearer_token")

    init?(_ http: PolicyFields, in file: RoutingFile) throws {
        let given: [String] = Self.fields.filter { http.nonEmpty($0) != nil }
        if given.count > 1 { throw try http.require(given[1]).error("cannot be combined with '\(given[0])'") }
        if let node = http["basic_auth"] {
            let fields = try ReceiverFields(node, allowing: ["username", "password"].flatMap(Secret.fields), in: file)
            self = .login(user: try fields.secret("username"), password: try fields.secret("password"))
        } else if let node = http["authorization"] {
            let fields = try ReceiverFields(node, allowing: ["type"] + Secret.fields("credentials"), in: file)
            self = .token(
                scheme: try fields.own.nonEmpty("type")?.string() ?? "Bearer", try fields.secret("credentials"))
        } else if let node = http["oauth2"] {
            let names: [String] =
                ["client_id", "token_url", "scopes", "endpoint_params"] + Secret.fields("client_secret")
            let fields = try ReceiverFields(node, allowing: names + HTTPSender.connectionFields, in: file)
            var form: [String: String] = try fields.own["endpoint_params"]?.labels() ?? [:]
            if form["grant_type"] == nil { form["grant_type"] = "client_credentials" }
            if let scopes = try fields.own["scopes"]?.strings() { form["scope"] = scopes.joined(separator: " ") }
            let pairs: [String] = form.map { URLCoding.escape($0.key) + "=" + URLCoding.escape($0.value) }
            self = .oauth(
                try HTTPSender(connection: fields.own), tokenURL: try fields.url("token_url"),
                clientID: try fields.own.require("client_id").string(), secret: try fields.secret("client_secret"),
                form: pairs.sorted().joined(separator: "&"))
        } else if let token = try file.secret("bearer_token", in: http) {
            self = .token(scheme: "Bearer", token)
        } else {
            return nil
        }
    }

    static func basic(_ user: String, _ password: String?) -> String { "Basic " + "\(user):\(password ?? "")".base64 }

    func authorization() async throws -> String? {
        switch self {
        case .login(let user, let password): return Self.basic(try user?.value() ?? "", try password?.value())
        case .token(let scheme, let token): return try token.map { "\(scheme) \(try $0.value())" }
        case .oauth(let sender, let url, let clientID, let secret, let form):
            let user: String = URLCoding.escape(clientID)
            let password: String = URLCoding.escape(try secret?.value() ?? "")
            func fetch(_ form: String, authorization: String?) async throws -> [UInt8] {
                try await sender.send(
                    ReceiverRequest(
                        url: url.value(), body: Array(form.utf8), contentType: "application/x-www-form-urlencoded",
                        authorization: authorization))
            }
            // Servers take the client's secret either in the header or in the form (RFC 6749, 2.3.1).
            var body: [UInt8]? = try? await fetch(form, authorization: Self.basic(user, password))
            if body == nil {
                do {
                    body = try await fetch("\(form)&client_id=\(user)&client_secret=\(password)", authorization: nil)
                } catch let error as Integration.Failure {
                    throw Integration.Failure(description: "no OAuth token: \(error)", isFinal: error.isFinal)
                }
            }
            guard let token = JSONValue.members(of: body ?? [])["access_token"]?.stringValue else {
                throw Integration.Failure(description: "the OAuth response has no access_token", isFinal: true)
            }
            return "Bearer \(token)"
        }
    }
}

extension JSONValue {
    static func members(of body: [UInt8]) -> [String: JSONValue] {
        (try? JSONCoding.decode([String: JSONValue].self, from: body)) ?? [:]
    }
}
