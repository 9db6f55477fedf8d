import ApusHTTP

/// A place in a request where clients may send their token, besides `Authorization: Bearer`.
///
/// The case of schemes and header names does not matter. A name that HTTP does not allow fails the start.
public struct TokenPlace: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Sendable {
        case authorization, header, cookie
    }

    package let kind: Kind
    /// The scheme, or the name of the header or cookie.
    package let name: String

    /// The header `Authorization` with another scheme, as in `Authorization: Token …`.
    public static func authorization(scheme: String) -> TokenPlace { TokenPlace(kind: .authorization, name: scheme) }

    /// A header whose whole value is the token, such as `X-API-Key`.
    public static func header(_ name: String) -> TokenPlace { TokenPlace(kind: .header, name: name) }

    /// A cookie, which counts only if no header has a token.
    ///
    /// An invalid one counts as no token. A page of another origin cannot use it unless `App.cors` allows that origin
    /// with credentials: its reads are anonymous, and its writes get 403.
    public static func cookie(_ name: String) -> TokenPlace { TokenPlace(kind: .cookie, name: name) }

    /// The form in the contract and in errors, such as "header X-API-Key".
    public var description: String {
        switch kind {
        case .authorization: "Authorization: \(name)"
        case .header: "header \(name)"
        case .cookie: "cookie \(name)"
        }
    }

    /// Whether clients can send a token here, and browsers send none by themselves without the checks of a cookie.
    package var isValid: Bool {
        let isReserved: Bool = kind == .header && ["cookie", "host"].contains(name.lowercased())
        return !name.isEmpty && name.utf8.allSatisfy(ASCII.isToken) && !isReserved
    }
}

extension Problem {
    /// Returns the 401 for a call without a token, which names Bearer and the further places.
    package static func missingToken(besides places: [TokenPlace] = []) -> Problem {
        // After the challenge Basic, a browser would ask for a password, and then send it with forged requests too.
        let schemes: [TokenPlace] = places.filter { $0.kind == .authorization && $0.name.lowercased() != "basic" }
        let others: [String] = places.map { ", or one in the \($0.kind == .authorization ? "header " : "")\($0)" }
        return .unauthorized(
            "This call needs a bearer token\(others.joined()).",
            challenge: (schemes.map(\.name) + ["Bearer"]).joined(separator: ", "))
    }
}
