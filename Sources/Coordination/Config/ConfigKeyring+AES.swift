public import ApusCoordination
import ApusDocuments
import ApusPrimitives
import ApusText
import Crypto
import Foundation

extension ConfigKeyring {
    /// A random key: 32 bytes in Base64.
    package static func newKey() -> String {
        SymmetricKey(size: .bits256).withUnsafeBytes { Data($0).base64EncodedString() }
    }

    /// Reads a file with one key a line; see `init(keys:)`.
    public init(file: String) throws(ConfigError) {
        do {
            try self.init(
                keys: ConfigError.rethrowing(DocumentFile.text, file).lines.map(\.trimmed).filter { !$0.isEmpty })
        } catch {
            throw .invalid("key file \(file): \(error)")
        }
    }

    /// AES-256-GCM, bound to the path of each file. The first key encrypts and all decrypt: to rotate, put a new one first.
    ///
    /// - Throws: `.invalid` if there is no key, or if one is not 32 bytes in Base64.
    public init(keys: [String]) throws(ConfigError) {
        let raw = keys.compactMap { Data(base64Encoded: $0) }.filter { $0.count == 32 }
        guard let first = raw.first, raw.count == keys.count else {
            throw .invalid("expected keys of 32 bytes in Base64, as `apus ctl config keygen` makes them")
        }
        self.init { plain, path in
            let box = try AES.GCM.seal(
                plain, using: SymmetricKey(data: first), authenticating: ConfigLayout.key(of: path).array)
            return Data(box.nonce) + box.ciphertext + box.tag
        } open: { sealed, path in
            raw.compactMap {
                try? AES.GCM.open(
                    .init(combined: sealed), using: SymmetricKey(data: $0),
                    authenticating: ConfigLayout.key(of: path).array)
            }.first
        }
    }
}
