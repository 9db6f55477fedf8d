import ApusDocuments
import ApusStorage
import ApusText
import Crypto
import Foundation

/// The secret that all sites share. Any holder is trusted as a site and as an operator.
public struct SiteKey: Sendable, Equatable {
    private static let byteCount = 32

    let secret: SymmetricKey

    /// Creates a random key.
    public init() { secret = SymmetricKey(size: .bits256) }

    /// Reads a key from a file that contains its 32 bytes in Base64.
    ///
    /// - Throws: `SiteError` `.invalidFile`.
    public init(contentsOf path: String) throws(SiteError) {
        let text: String
        do {
            text = try DocumentFile.text(at: path)
        } catch {
            throw SiteError(.invalidFile, "\(path): \(error); create a key with `apus site key FILE`")
        }
        guard let bytes = Data(base64Encoded: text.trimmed), bytes.count == Self.byteCount else {
            throw SiteError(.invalidFile, "\(path): expected 32 bytes in Base64, as `apus site key FILE` writes them")
        }
        secret = SymmetricKey(data: bytes)
    }

    /// The pre-shared key for TLS.
    var tlsKey: [UInt8] {
        HKDF<SHA256>.deriveKey(
            inputKeyMaterial: secret, info: Array("apus site link tls".utf8), outputByteCount: Self.byteCount
        ).withUnsafeBytes { Array($0) }
    }

    /// Writes the key to a new file that only the file's owner can read.
    ///
    /// - Throws: `SiteError` `.invalidFile`, also if the file exists: a key in use is never replaced.
    public func write(to path: String) throws(SiteError) {
        let line = secret.withUnsafeBytes { Data($0).base64EncodedData() } + [UInt8(ascii: "\n")]
        do {
            try DiskFolder.create(fileAt: path, with: Array(line))
        } catch {
            throw SiteError(.invalidFile, "\(path): \(error.reason)")
        }
    }
}
