package import ApusJSON
import Foundation

/// The claims of a verified token (RFC 7519, 4).
public struct JWTClaims: Sendable {
    public let issuer: String
    public let subject: String?
    public let audiences: [String]
    public let clientID: String?
    /// The scopes from `scope` or `scp`, given as a list or a space-separated string; nil if the token has neither.
    public let scopes: [String]?
    /// The expiry in seconds since 1970, the unit of `notBefore` and `issuedAt` too.
    public let expiresAt: Int64
    public let notBefore: Int64?
    public let issuedAt: Int64?
    /// All claims that the subscript returns, by name.
    public let texts: [String: String]
    /// Whether the token is of an anonymous sign-in at Supabase or Firebase, which anybody can get without an account.
    public let isAnonymousSignIn: Bool
    /// If it is false, which only relaxed `JWTRules` allow, `expiresAt` is the largest number.
    let hasExpiry: Bool
    /// Whether `client_id` is a text and `iat` a number, if they are present. Only relaxed `JWTRules` allow other types.
    let hasStandardTypes: Bool

    /// A top-level claim that is a text, an integer, a Boolean or a list of texts (joined by commas).
    public subscript(name: String) -> String? { texts[name] }

    /// Reads the claims of a payload, without checking their values.
    package init(_ payload: [UInt8]) throws(TokenError) {
        try self.init(members: Self.members(in: payload))
    }

    /// - Throws: `.malformed` if the issuer, the subject, the audience or a limit of the lifetime has a wrong type.
    init(members: [String: JSONValue]) throws(TokenError) {
        texts = members.compactMapValues(\.claimText)
        issuer = try members["iss"]?.text() ?? ""
        subject = try members["sub"]?.text()
        audiences = try members["aud"]?.list() ?? []
        hasExpiry = members.keys.contains("exp")
        expiresAt = try members["exp"]?.seconds() ?? .max
        notBefore = try members["nbf"]?.seconds()
        issuedAt = try? members["iat"]?.seconds()
        clientID = texts["client_id"]
        let isClientValid: Bool = members["client_id"].map { $0.stringValue != nil } ?? true
        hasStandardTypes = isClientValid && members.keys.contains("iat") == (issuedAt != nil)
        // Scopes of a wrong type are empty and not nil, which may mean all of them.
        let granted: JSONValue? = members.keys.contains("scope") ? members["scope"] : members["scp"]
        scopes = granted.map { ((try? $0.list()) ?? []).flatMap { $0.split(separator: " ").map(String.init) } }
        var signInProvider: String?
        if case .object(let firebase)? = members["firebase"] {
            signInProvider = firebase["sign_in_provider"]?.claimText
        }
        isAnonymousSignIn = texts["is_anonymous"] == "true" || signInProvider == "anonymous"
    }

    static func members(in payload: [UInt8]) throws(TokenError) -> [String: JSONValue] {
        guard let members = try? JSONCoding.decode([String: JSONValue].self, from: payload) else { throw .malformed }
        return members
    }
}

extension JSONValue {
    /// The text of a claim that is a text, an integer, a Boolean or a list of texts, which are joined by commas.
    package var claimText: String? {
        switch self {
        case .string(let text): text
        case .integer(let number): String(number)
        case .bool(let value): String(value)
        case .array: claimList?.joined(separator: ",")
        case .number, .object, .null: nil
        }
    }

    /// The texts of a claim that is a list of texts.
    package var claimList: [String]? {
        guard case .array(let values) = self else { return nil }
        let texts: [String] = values.compactMap(\.stringValue)
        return texts.count == values.count ? texts : nil
    }

    fileprivate func text() throws(TokenError) -> String {
        guard let stringValue else { throw .malformed }
        return stringValue
    }

    fileprivate func list() throws(TokenError) -> [String] {
        if let claimList { return claimList }
        return [try text()]
    }

    /// Rounds up, which gives the same result as the exact time when compared with a clock of whole seconds.
    fileprivate func seconds() throws(TokenError) -> Int64 {
        switch self {
        case .integer(let number): number
        case .number(let number): Int64(exactly: number.rounded(.up)) ?? (number < 0 ? .min : .max)
        default: throw .malformed
        }
    }
}
