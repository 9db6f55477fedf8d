import ApusText
import Foundation

/// A valid request for a user's consent (RFC 6749, 4.1.1, with PKCE).
public struct AuthorizationRequest: Sendable {
    /// Builds the redirect back to the client.
    struct Reply {
        let redirectURI: String
        let issuer: String
        var state: String?

        /// Always includes `iss`, so that a client of several servers knows which one responded (RFC 9207).
        func location(_ pairs: [(name: String, value: String)]) -> String {
            let query = OAuthForm.encode(pairs + statePair + [("iss", issuer)])
            return redirectURI + (redirectURI.contains("?") ? "&" : "?") + query
        }

        func location(_ error: OAuthError) -> String {
            location([("error", error.code.rawValue), ("error_description", error.message)])
        }

        var statePair: [(name: String, value: String)] { state.map { [("state", $0)] } ?? [] }
    }

    static let maxStateBytes = 2048

    public let client: OAuthClient
    public let scopes: [String]
    let challenge: String
    let reply: Reply

    /// The hidden fields of a login form, from which the same request can be read again.
    public var fields: [(name: String, value: String)] {
        reply.statePair + [
            ("response_type", "code"), ("client_id", client.id), ("redirect_uri", reply.redirectURI),
            ("scope", scopes.joined(separator: " ")), ("code_challenge", challenge), ("code_challenge_method", "S256"),
        ]
    }

    /// The URL to redirect the browser to if the user declines.
    package var denial: String { reply.location(OAuthError(.accessDenied, "The user denied the request.")) }

    init(_ form: OAuthForm, of client: OAuthClient, issuer: String) throws(OAuthError) {
        let only = client.redirectURIs.count == 1 ? client.redirectURIs.first : nil
        guard let uri = try form.value("redirect_uri") ?? only, RedirectURI.isRegistered(uri, for: client) else {
            throw OAuthError(.invalidRequest, "redirect_uri is missing, or not registered for this client.")
        }
        var reply = Reply(redirectURI: uri, issuer: issuer)
        do throws(OAuthError) {
            reply.state = try Self.state(in: form)
            guard try form.required("response_type") == "code" else {
                throw OAuthError(.unsupportedResponseType, "response_type must be code.")
            }
            guard try form.value("response_mode") ?? "query" == "query" else {
                throw OAuthError(.invalidRequest, "response_mode must be query.")
            }
            challenge = try Self.challenge(in: form)
            scopes = try form.scopes(within: client.scopes)
        } catch {
            var redirected = error
            redirected.location = reply.location(error)
            throw redirected
        }
        (self.client, self.reply) = (client, reply)
    }

    private static func state(in form: OAuthForm) throws(OAuthError) -> String? {
        guard let state = try form.value("state") else { return nil }
        guard state.utf8.count <= maxStateBytes, state.rangeOfCharacter(from: .controlCharacters) == nil else {
            throw OAuthError(.invalidRequest, "state must be at most \(maxStateBytes) bytes of printable text.")
        }
        return state
    }

    private static func challenge(in form: OAuthForm) throws(OAuthError) -> String {
        let challenge = try form.required("code_challenge")
        guard try form.value("code_challenge_method") == "S256" else {
            throw OAuthError(.invalidRequest, "code_challenge_method must be S256.")
        }
        guard Base64URL.decode(challenge.utf8)?.count == 32 else {
            throw OAuthError(.invalidRequest, "code_challenge must be a SHA-256 digest in base64url without padding.")
        }
        return challenge
    }
}
