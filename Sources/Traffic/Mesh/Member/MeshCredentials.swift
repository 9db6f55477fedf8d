public import ApusHTTP
import ApusIdentity
import ApusPrimitives
import ApusSecurity
public import Foundation

/// The secrets that protect the ports that mesh identities do not cover.
public struct MeshCredentials: Sendable {
    /// The certificate for the control plane and replication.
    public let certificate: SharedCertificate
    /// The operator's bearer token, for the console and the private ports.
    public let token: String
    /// The path of `operator.token`.
    public let tokenFile: String
    private let certificateFile: String

    /// Reads the secrets in `directory`, and creates those that are missing.
    ///
    /// - Throws: `MeshError` if a file cannot be read or written.
    public init(directory: URL) throws {
        certificateFile = Self.certificateFile(in: directory)
        tokenFile = Self.tokenFile(in: directory)
        do {
            token = try PrivateFile(tokenFile).text(creating: Secrets.newToken())
            certificate = try SharedCertificate(creating: certificateFile)
        } catch {
            throw MeshError("cannot use \(certificateFile) and \(tokenFile): \(ErrorText.describe(error))")
        }
    }

    /// Returns the path of the PEM file with the certificate and its key.
    public static func certificateFile(in directory: URL) -> String {
        directory.appending(path: "cluster.pem").path(percentEncoded: false)
    }

    package static func tokenFile(in directory: URL) -> String {
        directory.appending(path: "operator.token").path(percentEncoded: false)
    }

    /// A line with the variables that give `apus ctl` the certificate.
    public var commandLineHint: String {
        let names: [String] = ["CACERT", "CERT", "KEY"]
        let path: String = certificateFile.replacing("'", with: #"'\''"#)
        return "For apus ctl and apus mesh: export " + names.map { "APUSCTL_\($0)='\(path)'" }.joined(separator: " ")
    }
}
