import ApusNet
import Foundation
import NIOSSL
import TestSupport
import Testing

@Suite struct ClientTLSTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func save(_ text: String, as name: String, encoding: String.Encoding = .utf8) throws -> String {
        try text.write(toFile: directory.file(name), atomically: false, encoding: encoding)
        return directory.file(name)
    }

    @Test(arguments: [String.Encoding.utf8, .utf16])
    func `one indented file from Windows can hold certificate and key`(encoding: String.Encoding) throws {
        let text = "Zürich\n\(TestCertificates.clientKey)\n\(TestCertificates.client)".replacing("\n", with: "\r\n  ")
        let tls = try ClientTLS(certificateFile: save(text, as: "own.pem", encoding: encoding)).load()
        #expect(tls.certificateChain == [.certificate(try TestCertificates.certificate(TestCertificates.client))])
        #expect(tls.privateKey == .privateKey(try TestCertificates.key(TestCertificates.clientKey)))
        #expect(tls.certificateVerification == .fullVerification)
    }

    @Test func `roots can come from a pipe or a hashed directory`() throws {
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: Data(TestCertificates.authority.utf8))
        try pipe.fileHandleForWriting.close()
        let tls = try withExtendedLifetime(pipe) {
            try ClientTLS(authorityFile: "/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)").load()
        }
        #expect(tls.trustRoots == .certificates([try TestCertificates.certificate(TestCertificates.authority)]))
        _ = try save(TestCertificates.authority, as: "0a1b2c3d.0")
        #expect(try ClientTLS(authorityFile: directory.path).load().trustRoots == .file(directory.path))
    }

    @Test func `an error says which file is wrong, and why`() throws {
        let (certificate, key) = try (save(TestCertificates.client, as: "c"), save(TestCertificates.clientKey, as: "k"))
        let cases: [(ClientTLS, ClientTLS.File, String)] = [
            (ClientTLS(authorityFile: directory.file("none")), .authority, "No such file"),
            (ClientTLS(authorityFile: directory.path), .authority, "not a file"),
            (ClientTLS(certificateFile: key, keyFile: certificate), .certificate, "has no certificate"),
            (ClientTLS(certificateFile: certificate), .key, "has no private key"),
        ]
        for (files, file, reason) in cases {
            let error = #expect(throws: ClientTLS.LoadError.self) { try files.load() }
            #expect(error?.file == file && error?.description.contains(reason) == true)
        }
    }
}
