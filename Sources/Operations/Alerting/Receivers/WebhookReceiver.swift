import ApusDocuments
import ApusNet
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Posts a notice as JSON.
struct WebhookReceiver: Sendable {
    private let url: String
    private let maxAlerts: Int
    private let authorization: String?
    private let tls: TLSConfiguration

    init(_ node: PolicyNode) throws {
        let fields = try PolicyFields(
            node, allowing: Integration.commonFields + ["url", "url_file", "max_alerts", "http_config"])
        url = try fields.secret("url") ?? fields.require("url").string()
        guard let parts = URLComponents(string: url, encodingInvalidCharacters: false),
            ["http", "https"].contains(parts.scheme), parts.host?.isEmpty == false
        else {
            throw (fields["url"] ?? node).error("expected a URL that begins with http:// or https://")
        }
        maxAlerts = try fields["max_alerts"]?.int(in: 0...1_000_000) ?? 0
        let http = try fields["http_config"].map {
            try PolicyFields(
                $0, allowing: ["basic_auth", "authorization", "bearer_token", "bearer_token_file", "tls_config"])
        }
        authorization = try http.flatMap(Self.authorization) ?? parts.user.map { Self.basic($0, parts.password) }
        tls = try .client(http?["tls_config"])
    }

    /// A redirect is not followed: it would take the credentials elsewhere.
    func send(_ message: NoticeMessage) async throws {
        var request = HTTPClientRequest(url: url)
        request.method = .POST
        request.headers = ["Content-Type": "application/json", "User-Agent": "Apus"]
        if let authorization { request.headers.add(name: "Authorization", value: authorization) }
        request.body = .bytes(try message.json(maxAlerts: maxAlerts))
        var configuration = HTTPClient.Configuration.standard
        configuration.tlsConfiguration = tls
        let status = try await HTTPClient.withHTTPClient(configuration: configuration) {
            try await $0.execute(request, deadline: .distantFuture).status.code
        }
        guard !(200..<300).contains(status) else { return }
        throw Integration.Failure(
            description: "the webhook answered \(status)", isFinal: status < 500 && status != 408 && status != 429)
    }

    private static func authorization(_ http: PolicyFields) throws -> String? {
        try http.allowOne(of: "basic_auth", "authorization", "bearer_token", "bearer_token_file")
        if let node = http["basic_auth"] {
            let fields = try PolicyFields(node, allowing: ["username", "password", "password_file"])
            return basic(try fields.require("username").string(), try fields.secret("password"))
        }
        guard let node = http["authorization"] else { return try http.secret("bearer_token").map { "Bearer \($0)" } }
        let fields = try PolicyFields(node, allowing: ["type", "credentials", "credentials_file"])
        return try
            "\(fields["type"]?.string() ?? "Bearer") \(fields.secret("credentials") ?? fields.require("credentials").string())"
    }

    private static func basic(_ user: String, _ password: String?) -> String {
        "Basic " + "\(user):\(password ?? "")".base64
    }
}

extension String {
    var base64: String { Data(utf8).base64EncodedString() }
}
