import ApusJSON
import ApusText
import Crypto
import Foundation
import HTTPTypes
import Hummingbird

/// Apollo's request signature: an HMAC-SHA1 of a timestamp and the request target, under an access key.
struct ApolloSignature {
    /// Limits how long a recorded request can be replayed.
    static let maximumSkewSeconds = 60

    private let code: Data
    private let signedTexts: [Data]

    /// Nil if the request is not signed.
    ///
    /// - Throws: `Problem` 401 for a signature that is malformed or too old.
    init?(of request: Request) throws {
        guard let field = request.headers[.authorization],
            let credentials = AuthorizationHeader.credentials(in: field, scheme: "apollo")
        else { return nil }
        guard let code = credentials.split(separator: ":").last.flatMap({ Data(base64Encoded: String($0)) }) else {
            throw Self.rejection("The signature is not Base64.")
        }
        guard let timestamp = request.field("Timestamp"), let milliseconds = Double(timestamp),
            abs(milliseconds / 1000 - Date().timeIntervalSince1970) <= Double(Self.maximumSkewSeconds)
        else { throw Self.rejection("Timestamp must be within \(Self.maximumSkewSeconds) s of the server's clock.") }
        self.code = code
        // The host has rewritten each + in the query as %20, and the client may have signed either form.
        let target = request.head.path ?? ""
        signedTexts = [target, target.replacing("%20", with: "+")].map { Data("\(timestamp)\n\($0)".utf8) }
    }

    func wasMade(with secret: String) -> Bool {
        let key = SymmetricKey(data: Data(secret.utf8))
        return signedTexts.contains {
            HMAC<Insecure.SHA1>.isValidAuthenticationCode(code, authenticating: $0, using: key)
        }
    }

    static func rejection(_ detail: String) -> Problem {
        .unauthorized(detail, challenge: "Apollo")
    }
}
