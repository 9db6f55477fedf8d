import ApusHTTP
import ApusNet
import ApusSecurity
import ApusStorage
import ApusText
import Crypto
import Foundation
import NIOSSL

/// Reads and writes the account key, certificates, orders and schedules on disk. All of these methods block.
extension ACMESettings {
    private static let maxKeyBytes: Int = 4096

    func accountKey() throws -> ACMEAccountKey {
        let path = "\(authorityDirectory)/account.key"
        try createDirectories()
        if !FileManager.default.fileExists(atPath: path) {
            do throws(DiskError) {
                try DiskFolder.create(fileAt: path, with: Array(P256.Signing.PrivateKey().pemRepresentation.utf8))
            } catch {
                // A concurrent request for another certificate may have just created the key file. Use that key.
                guard error.number == EEXIST else { throw error }
            }
        }
        guard let key = try? P256.Signing.PrivateKey(pemRepresentation: Self.text(at: path)) else {
            throw ACMEError("'\(path)' cannot be read as a P-256 key in PEM")
        }
        return ACMEAccountKey(key: key)
    }

    func externalCredentials() throws -> (keyID: String, macKey: [UInt8])? {
        try externalAccount.map { account in
            // Strip the Base64 padding ("="), which some authorities include in the key.
            let text = (try? Self.text(at: account.keyFile))?.trimmed.utf8.prefix { $0 != UInt8(ascii: "=") }
            guard let key = text.flatMap({ Base64URL.decode($0) }), !key.isEmpty else {
                throw ACMEError("'\(account.keyFile)' cannot be read as a MAC key in Base64URL")
            }
            return (account.keyID, key)
        }
    }

    func clientTLS() throws -> TLSConfiguration {
        try ClientTLS(authorityFile: trustRootsFile, certificateFile: nil, keyFile: nil).load()
    }

    /// Returns the validity period of a host's stored certificate, in seconds since 1970.
    ///
    /// - Throws: an error that says why the certificate cannot be used.
    func validity(of host: String) throws -> ClosedRange<Int64> {
        let path: String = certificate(for: host).chainFile
        do {
            // Load the file the way a TLS listener does, to detect a file that the listener would fail to load.
            _ = try CertificateFiles(certificate: path, key: path)
        } catch is NIOSSLError {
            throw ACMEError("the key in '\(path)' belongs to another certificate")
        }
        guard let leaf = try PEMFile(path).certificates().first, leaf.notValidBefore <= leaf.notValidAfter else {
            throw ACMEError("the certificate in '\(path)' is never valid")
        }
        let names: [String] = leaf._subjectAlternativeNames().filter { $0.nameType == .dnsName }.map {
            String(decoding: $0.contents, as: UTF8.self).lowercased()
        }
        guard names.contains(host) || names.contains("*\(host.drop { $0 != "." })") else {
            throw ACMEError("the certificate in '\(path)' is not for \(host)")
        }
        return Int64(leaf.notValidBefore)...Int64(leaf.notValidAfter)
    }

    /// Stores the private key and the certificate chain of a host, and then deletes the host's pending order.
    func store(_ pem: String, for host: String) throws {
        try createDirectories()
        try DiskFolder.replace(fileAt: certificate(for: host).chainFile, with: Array(pem.utf8))
        try DiskFolder(path: "\(authorityDirectory)/orders").remove("\(host).json")
    }

    func orderFile(of host: String) -> String { "\(authorityDirectory)/orders/\(host).json" }

    func scheduleFile(of host: String) -> String { "\(authorityDirectory)/schedules/\(host).json" }

    /// Returns the host's pending order from disk; nil if there is none, or if its file is damaged.
    func order(of host: String) throws -> ACMEOrder? {
        guard let order: ACMEOrder = try Self.read(orderFile(of: host)), (0..<1 << 40).contains(order.createdAt),
            (try? P256.Signing.PrivateKey(pemRepresentation: order.key)) != nil
        else { return nil }
        return order
    }

    /// Returns the stored renewal schedule of a host, or a new schedule if the file cannot be read.
    func schedule(of host: String) -> ACMESchedule { (try? Self.read(scheduleFile(of: host))) ?? ACMESchedule() }

    func write(_ value: some Encodable, to path: String) throws {
        try createDirectories()
        try DiskFolder.replace(fileAt: path, with: Array(ACMEAccountKey.json(value)))
    }

    private static func read<Value: Decodable>(_ path: String) throws -> Value? {
        let file: URL = URL(filePath: path)
        return try DiskFolder(path: file.deletingLastPathComponent().path).contents(of: file.lastPathComponent)
            .flatMap { try? JSONDecoder().decode(Value.self, from: Data($0)) }
    }

    private func createDirectories() throws {
        let inner: [String] = ["certificates", "orders", "schedules"].map { "\(authorityDirectory)/\($0)" }
        for path in [stateDirectory, authorityDirectory] + inner {
            try FileManager.default.createDirectory(
                atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        }
    }

    private static func text(at path: String) throws -> String {
        try TextFile.decode(TextFile.bytes(at: path, maxBytes: maxKeyBytes) ?? [])
    }
}
