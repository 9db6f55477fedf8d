import ApusConfig
import ApusCoordination
import ApusText
import Crypto
import Foundation

/// The secret that all sites share. Whoever has it is trusted as a site and as an operator.
public struct SiteKey: Sendable, Equatable {
    private static let byteCount = 32

    let secret: SymmetricKey

    /// A new random key.
    public init() {
        secret = SymmetricKey(size: .bits256)
    }

    /// Reads 32 bytes in Base64.
    ///
    /// - Throws: `SiteError` `.invalidFile`.
    public init(contentsOf path: String) throws(SiteError) {
        let text: String
        do {
            text = try LocalFile.text(at: path, format: .text)
        } catch {
            throw SiteError(.invalidFile, "\(path): \(error); `apus site key FILE` makes a key")
        }
        guard let bytes = Data(base64Encoded: text.trimmed), bytes.count == Self.byteCount else {
            throw SiteError(.invalidFile, "\(path): expected 32 bytes in Base64, as `apus site key FILE` writes them")
        }
        secret = SymmetricKey(data: bytes)
    }

    /// Writes a new file that only its owner can read.
    ///
    /// - Throws: `SiteError` `.invalidFile`, also if the file exists: a key in use is never replaced.
    public func write(to path: String) throws(SiteError) {
        func failure() -> SiteError { SiteError(.invalidFile, "\(path): \(String(cString: strerror(errno)))") }
        let file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw failure() }
        defer { close(file) }
        let line = secret.withUnsafeBytes { Data($0).base64EncodedData() } + [UInt8(ascii: "\n")]
        do {
            try FileHandle(fileDescriptor: file).write(contentsOf: line)
            guard fsync(file) == 0 else { throw failure() }
        } catch {
            defer { unlink(path) }
            throw failure()
        }
    }
}
