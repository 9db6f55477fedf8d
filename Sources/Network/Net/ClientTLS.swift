import ApusPrimitives
import Foundation
package import NIOSSL

package struct ClientTLS: Sendable {
    package enum File: Sendable { case authority, certificate, key }

    package struct LoadError: Error, CustomStringConvertible {
        /// The file that is at fault, so that callers can name their own flag or field.
        package let file: File
        package let description: String
    }

    private let authorityFile: String?
    private let certificateFile: String?
    private let keyFile: String?
    private let keyPassphrase: String?

    /// - Parameters:
    ///   - authorityFile: the roots to trust, as a file or a directory prepared by `openssl rehash`; nil for those of the system.
    ///   - certificateFile: the client's own chain; nil to present none.
    ///   - keyFile: nil if the key is in `certificateFile`.
    ///   - keyPassphrase: decrypts the key, if that is encrypted.
    package init(
        authorityFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil,
        keyPassphrase: String? = nil
    ) {
        self.authorityFile = authorityFile
        self.certificateFile = certificateFile
        self.keyFile = keyFile
        self.keyPassphrase = keyPassphrase
    }

    /// Returns a configuration without files, which trusts the roots of the system.
    package static func standard(verifies: Bool = true) -> TLSConfiguration {
        var tls = TLSConfiguration.makeClientConfiguration()
        if !verifies { tls.certificateVerification = .none }
        return tls
    }

    package func load(verifies: Bool = true) throws(LoadError) -> TLSConfiguration {
        var tls = Self.standard(verifies: verifies)
        if let path = authorityFile {
            tls.trustRoots = try reading(.authority) {
                Self.isHashedDirectory(path) ? .file(path) : .certificates(try PEMFile(path).certificates())
            }
        }
        if let path = certificateFile {
            tls.certificateChain = try reading(.certificate) {
                try PEMFile(path).certificates().map { .certificate($0) }
            }
            tls.privateKey = try reading(.key) {
                .privateKey(try PEMFile(keyFile ?? path).privateKey(passphrase: keyPassphrase))
            }
        }
        return tls
    }

    private static func isHashedDirectory(_ path: String) -> Bool {
        (try? FileManager.default.contentsOfDirectory(atPath: path))?.contains { $0.hasSuffix(".0") } ?? false
    }

    private func reading<Value>(_ file: File, _ read: () throws -> Value) throws(LoadError) -> Value {
        do { return try read() } catch { throw LoadError(file: file, description: ErrorText.describe(error)) }
    }
}
