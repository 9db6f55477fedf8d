import ApusSecurity
import ApusText
import Crypto
import Foundation

/// Signs tokens with a key of its own.
struct TestIssuer: Sendable {
    private let secret = P256.Signing.PrivateKey().rawRepresentation
    var keyID = "one"

    /// The JSON of its key set.
    var keys: String {
        get throws {
            let key = JSONWebKeySet.Key(try P256.Signing.PrivateKey(rawRepresentation: secret).publicKey, keyID: keyID)
            return String(decoding: try JSONEncoder().encode(JSONWebKeySet(keys: [key])), as: UTF8.self)
        }
    }

    func token(_ payload: String) throws -> String {
        let content = [#"{"alg":"ES256","kid":"\#(keyID)"}"#, payload].map { Base64URL.encode($0.utf8) }.joined(
            separator: ".")
        let signature = try P256.Signing.PrivateKey(rawRepresentation: secret).signature(for: Data(content.utf8))
        return content + "." + Base64URL.encode(signature.rawRepresentation)
    }
}
