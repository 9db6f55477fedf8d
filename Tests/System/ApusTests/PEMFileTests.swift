import ApusHTTP
import ApusNet
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import apus

/// Reads certificates and keys as openssl writes them, and as they look after manual editing.
@Suite(.tags(.system)) struct PEMFileTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    private func openssl(_ words: String) async throws {
        let words = words.split(separator: " ").map { $0.hasSuffix(".pem") ? folder.file(String($0)) : String($0) }
        try await Command("openssl", words).end(0)
    }

    private func text(_ name: String) throws -> String {
        try String(contentsOfFile: folder.file(name), encoding: .utf8)
    }

    private func write(_ bytes: some Sequence<UInt8>, to name: String) throws {
        try Data(Array(bytes)).write(to: URL(filePath: folder.file(name)))
    }

    private func open(_ certificate: String = "c.pem", _ key: String = "k.pem") throws {
        _ = try CertificateFiles(certificate: folder.file(certificate), key: folder.file(key))
    }

    @Test(
        arguments: [
            "genrsa -traditional -out k.pem 2048", "genpkey -algorithm RSA -out k.pem",
            "ecparam -genkey -name prime256v1 -out k.pem", "genpkey -algorithm ed25519 -out k.pem",
        ])
    func `a key is read in each of its forms`(making: String) async throws {
        try await openssl(making)
        try await openssl("req -x509 -new -key k.pem -subj /CN=a -days 2 -text -out c.pem")
        try open()
    }

    @Test func `combined, annotated and indented files are read`() async throws {
        try await openssl("genpkey -algorithm ed25519 -out k.pem")
        try await openssl("genpkey -algorithm ed25519 -out other.pem")
        try await openssl("req -x509 -new -key k.pem -subj /CN=a -days 2 -out c.pem")
        try await openssl("req -x509 -new -key other.pem -subj /CN=b -days 2 -out b.pem")
        let (certificate, key, other) = (try text("c.pem"), try text("k.pem"), try text("b.pem"))

        // One file has both certificates and the key, after a comment in another encoding.
        try write(Array("# Schl".utf8) + [0xFC] + Array("ssel\r\n\(certificate)\(other)\(key)".utf8), to: "all.pem")
        try open("all.pem", "all.pem")
        #expect(try PEMFile(folder.file("all.pem")).certificates().count == 2)
        // This file is indented as in a manifest, and has CRLF line ends and a byte order mark.
        let indented = certificate.split(separator: "\n").map { "    \($0) \r\n" }.joined()
        try write([0xEF, 0xBB, 0xBF] + Array(indented.utf8), to: "w.pem")
        try open("w.pem")
        let wide = key.utf16.flatMap { [UInt8(truncatingIfNeeded: $0), UInt8($0 >> 8)] }
        try write([0xFF, 0xFE] + wide, to: "wide.pem")
        try open("c.pem", "wide.pem")
    }

    private func errorMessage(_ certificate: String, _ key: String, authorities: String = "") -> String {
        var options = ServerOptions.TLSFiles(certificate: folder.file(certificate), key: folder.file(key))
        if !authorities.isEmpty { options.authorities = folder.file(authorities) }
        do {
            var words = ["--listen-client-urls=https://127.0.0.1:0", "--cert-file=\(options.certificate)"]
            words += ["--key-file=\(options.key)", "--trusted-ca-file=\(options.authorities)"]
            _ = try ServerOptions(ServerArguments(words), environment: [:]).settings()
            return "no error"
        } catch { return error.description.replacing(folder.path, with: "/") }
    }

    @Test func `an unusable file is reported with advice`() async throws {
        try await openssl("genpkey -algorithm ed25519 -out k.pem")
        try await openssl("genpkey -algorithm RSA -aes256 -pass pass:secret -out locked.pem")
        try await openssl("genrsa -traditional -aes256 -passout pass:secret -out old.pem 2048")
        try await openssl("genpkey -algorithm ed25519 -out other.pem")
        try await openssl("req -x509 -new -key k.pem -subj /CN=a -days 2 -out c.pem")
        try await openssl("x509 -in c.pem -outform der -out der.pem")
        #expect(errorMessage("c.pem", "k.pem") == "no error")
        for name in ["locked.pem", "old.pem"] {
            let message = errorMessage("c.pem", name)
            #expect(message.hasPrefix("--key-file: the key in '/\(name)' has a passphrase, which is not supported"))
            #expect(message.contains("openssl pkey -in"))
        }
        #expect(errorMessage("k.pem", "c.pem") == "--cert-file: '/k.pem' has no certificate: it has PRIVATE KEY")
        #expect(errorMessage("c.pem", "c.pem") == "--key-file: '/c.pem' has no private key: it has CERTIFICATE")
        #expect(
            errorMessage("der.pem", "k.pem").hasPrefix(
                "--cert-file: '/der.pem' has no certificate: it is not in PEM format"))
        #expect(
            errorMessage("c.pem", "other.pem").hasPrefix(
                "--key-file: '/other.pem' does not match the first certificate in"))
        #expect(
            errorMessage("c.pem", "k.pem", authorities: "none.pem")
                == "--trusted-ca-file: '/none.pem' cannot be read by \(NSUserName()): No such file or directory")
    }
}
