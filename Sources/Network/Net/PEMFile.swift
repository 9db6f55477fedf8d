import ApusPrimitives
import ApusText
import Foundation
package import NIOSSL

/// A PEM file with certificates and keys. Text around the blocks, other blocks, indentation and foreign line ends are allowed.
package struct PEMFile {
    package struct Unusable: Error, CustomStringConvertible {
        package let description: String

        package init(description: String) { self.description = description }
    }

    private static let maxBytes: Int = 16 << 20

    private let path: String
    private let bytes: [UInt8]
    /// The labels of its blocks: CERTIFICATE, EC PRIVATE KEY.
    private let kinds: [String]

    package init(_ path: String) throws(Unusable) {
        guard let data = try? TextFile.bytes(at: path, maxBytes: Self.maxBytes) else {
            let reason =
                access(path, R_OK) == 0
                ? "it is not a file of at most \(Self.maxBytes >> 20) MiB" : String(cString: strerror(errno))
            throw Unusable(description: "'\(path)' cannot be read by \(NSUserName()): \(reason)")
        }
        self.init(data, path: path)
    }

    /// - Parameter path: names the origin of the bytes in errors.
    package init(_ data: [UInt8], path: String) {
        // The text before a block may contain names in any encoding. Damaged UTF-16 has no blocks.
        let text = String(decoding: (try? TextFile.asciiCompatible(data)) ?? [], as: UTF8.self)
        let lines = text.split(whereSeparator: \.isNewline).map(\.trimmed)
        self.path = path
        bytes = Array(lines.joined(separator: "\n").utf8) + [0x0A]
        kinds = lines.filter { $0.hasPrefix("-----BEGIN ") }.map { String($0.dropFirst(11).prefix { $0 != "-" }) }
    }

    /// Returns the certificates, in the order of the file.
    ///
    /// - Throws: `Unusable` when there is none, or a damaged one.
    package func certificates() throws(Unusable) -> [NIOSSLCertificate] {
        guard kinds.contains(where: { $0.hasSuffix("CERTIFICATE") }) else { throw missing("certificate") }
        do {
            return try NIOSSLCertificate.fromPEMBytes(bytes)
        } catch { throw damaged("certificate", error) }
    }

    /// Returns the first private key.
    ///
    /// - Throws: `Unusable` when there is none, or one that cannot be used.
    package func privateKey(passphrase: String? = nil) throws(Unusable) -> NIOSSLPrivateKey {
        guard kinds.contains(where: { $0.hasSuffix("PRIVATE KEY") }) else { throw missing("private key") }
        if let passphrase {
            do {
                return try NIOSSLPrivateKey(bytes: bytes, format: .pem) { $0(Array(passphrase.utf8)) }
            } catch { throw damaged("passphrase or private key", error) }
        }
        guard !kinds.contains("ENCRYPTED PRIVATE KEY"), !String(decoding: bytes, as: UTF8.self).contains(",ENCRYPTED")
        else {
            throw Unusable(
                description: "the key in '\(path)' has a passphrase, which is not supported: "
                    + "remove it with `openssl pkey -in FILE -out NEW`")
        }
        do {
            return try NIOSSLPrivateKey(bytes: bytes, format: .pem)
        } catch { throw damaged("private key", error) }
    }

    private func missing(_ what: String) -> Unusable {
        let found =
            kinds.isEmpty
            ? "it is not in PEM format, which has -----BEGIN lines" : "it has \(kinds.joined(separator: ", "))"
        return Unusable(description: "'\(path)' has no \(what): \(found)")
    }

    private func damaged(_ what: String, _ error: any Error) -> Unusable {
        Unusable(description: "invalid \(what) in '\(path)': \(ErrorText.describe(error))".replacing("\n", with: " "))
    }
}
