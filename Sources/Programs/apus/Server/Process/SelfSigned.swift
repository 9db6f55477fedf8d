import ApusControlPlane
import ApusIdentity
import ApusPrimitives
import ApusStorage
import Foundation
import SwiftASN1
import X509

/// The certificate of --auto-tls: created at the first start, kept in the data directory, and replaced once expired.
enum SelfSigned {
    /// - Returns: the paths of the certificate and of its key.
    static func files(
        in dataFolder: String, years: Int, names: [String]
    ) throws(CommandError) -> (certificate: String, key: String) {
        let folder = "\(dataFolder)/fixtures/client"
        let paths = (certificate: "\(folder)/cert.pem", key: "\(folder)/key.pem")
        let parts = (certificate: "fixtures/client/cert.pem", key: "fixtures/client/key.pem")
        let installation = DataFolder(path: dataFolder).installation(wayOut: .withoutPart)
        do { try DataFolder(path: dataFolder).checkParts() } catch { throw CommandError(ErrorText.describe(error)) }
        do {
            if let text = try? String(contentsOfFile: paths.certificate, encoding: .utf8),
                let kept = try? Certificate(pemEncoded: text), kept.notValidAfter > Date(),
                FileManager.default.fileExists(atPath: paths.key)
            {
                try installation.add([.constant(parts.certificate), .constant(parts.key)])
                return paths
            }
            for made in [dataFolder, folder] {
                try FileManager.default.createDirectory(
                    atPath: made, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            }
            let new = try SelfSignedCertificate(years: years, names: names)
            // The certificate is removed first and written last, so that a crash cannot leave a mismatched pair.
            try installation.remove([parts.certificate, parts.key])
            try DiskFolder.replace(fileAt: paths.key, with: Array(new.key.utf8))
            try DiskFolder.replace(fileAt: paths.certificate, with: Array(new.certificate.utf8))
            try installation.add([.constant(parts.certificate), .constant(parts.key)])
            return paths
        } catch {
            throw CommandError("--auto-tls: cannot create a certificate in '\(folder)': \(ErrorText.describe(error))")
        }
    }
}
