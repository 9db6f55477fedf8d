import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix

/// Where an issuer publishes its keys.
public enum KeySetLocation: Hashable, Sendable {
    /// The `http` or `https` URL of the set.
    case url(String)
    /// The URL of the issuer, whose metadata names the set (RFC 8414, or OpenID Connect Discovery).
    case issuer(String)
    /// The path of a file.
    case file(String)

    static let maxBytes = 1 << 20
    private static let timeout = TimeAmount.seconds(10)

    private struct Metadata: Decodable {
        let issuer: String
        let keys: String

        enum CodingKeys: String, CodingKey {
            case issuer
            case keys = "jwks_uri"
        }
    }

    /// Checks the form of a URL, or the content of a file. Uses no network.
    public func validate() throws(SecurityError) {
        switch self {
        case .url(let text), .issuer(let text):
            guard let url = URLComponents(string: text, encodingInvalidCharacters: false),
                ["http", "https"].contains(url.scheme), url.host?.isEmpty == false
            else { throw SecurityError("'\(text)' is not an http or https URL") }
        case .file(let path):
            guard try Self.read(path).canVerify else {
                throw SecurityError("\(path) has no public key that can verify signatures")
            }
        }
    }

    /// - Throws: `SecurityError`, or the error of the connection.
    public func load() async throws -> JSONWebKeySet {
        switch self {
        case .url(let url): try await Self.get(url)
        case .issuer(let issuer): try await Self.get(Self.discover(issuer))
        case .file(let path): try await NIOThreadPool.singleton.runIfActive { try Self.read(path) }
        }
    }

    private static func discover(_ issuer: String) async throws -> String {
        let base = issuer.hasSuffix("/") ? String(issuer.dropLast()) : issuer
        let path = URLComponents(string: base)?.percentEncodedPath ?? ""
        let metadata: Metadata
        do {
            metadata = try await get(base + "/.well-known/openid-configuration")
        } catch is SecurityError {
            metadata = try await get("\(base.dropLast(path.count))/.well-known/oauth-authorization-server\(path)")
        }
        guard metadata.issuer == issuer else {
            throw SecurityError("the metadata of \(issuer) belongs to another issuer, \(metadata.issuer)")
        }
        guard metadata.keys.hasPrefix("https://") || (metadata.keys.hasPrefix("http://") && issuer.hasPrefix("http:"))
        else { throw SecurityError("the jwks_uri of \(issuer) is not an https URL") }
        return metadata.keys
    }

    private static func get<Document: Decodable>(_ url: String) async throws -> Document {
        let response = try await HTTPClient.shared.execute(HTTPClientRequest(url: url), timeout: timeout)
        let body = try await response.body.collect(upTo: maxBytes)
        guard response.status == .ok else { throw SecurityError("\(url) responded with \(response.status.code)") }
        guard let document = try? JSONDecoder().decode(Document.self, from: Data(body.readableBytesView)) else {
            throw SecurityError("\(url) did not respond with the expected JSON document")
        }
        return document
    }

    private static func read(_ path: String) throws(SecurityError) -> JSONWebKeySet {
        guard let file = FileHandle(forReadingAtPath: path) else { throw SecurityError("cannot read \(path)") }
        defer { try? file.close() }
        guard let data = try? file.read(upToCount: maxBytes),
            let set = try? JSONDecoder().decode(JSONWebKeySet.self, from: data)
        else { throw SecurityError("\(path) is not a JSON Web Key Set of at most \(maxBytes) bytes") }
        return set
    }
}
