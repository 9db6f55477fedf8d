import ApusApp
import ApusHTTP
import ApusHosting
import ApusIdentity
import ApusRPC
import ApusSecurity
import Foundation
import HTTPTypes
import Hummingbird

/// The secrets that protect the ports of a shop in the mesh that mesh identities do not cover.
struct MeshCredentials: Sendable {
    private static let certificateYears = 30

    let certificateFile: String
    let tokenFile: String
    /// Protects the control plane, the event logs and `--cart-listen`. Nil for a process with an outside control plane
    /// that was not given the file: its peers may be on other machines, and would not accept one that it created.
    let certificate: SharedCertificate?
    /// Admits the operator to the dashboard and the console.
    let token: String
    private let hasOwnControlPlane: Bool

    /// Reads the secrets in the data directory, and creates those that are missing. Returns nil outside the mesh.
    ///
    /// - Parameter isCluster: whether all processes of the shop share this data directory.
    /// - Throws: `AppError`.
    init?(_ settings: RunSettings, isCluster: Bool = false) throws {
        guard settings.isInMesh else { return nil }
        hasOwnControlPlane = settings.controlPlane == nil
        certificateFile = Self.certificateFile(in: settings.data)
        tokenFile = settings.data.appending(path: "mesh/operator.token").path(percentEncoded: false)
        do {
            token = try PrivateFile(tokenFile).text(creating: Secrets.newToken())
            if isCluster || settings.controlPlane == nil {
                let new = try SelfSignedCertificate(years: Self.certificateYears, names: [])
                _ = try PrivateFile(certificateFile).text(creating: new.certificate + "\n" + new.key)
            }
            let exists = FileManager.default.fileExists(atPath: certificateFile)
            certificate = exists ? try SharedCertificate(file: certificateFile) : nil
        } catch {
            throw AppError("--mesh: cannot use \(certificateFile) and \(tokenFile): \(error)")
        }
    }

    static func certificateFile(in data: URL) -> String {
        data.appending(path: "mesh/cluster.pem").path(percentEncoded: false)
    }

    /// The lines of the opening message that tell the operator how to get in.
    var instructions: String {
        let token = "The dashboard's ports and the console need the token in \(tokenFile) (Authorization: Bearer …)."
        guard certificate != nil else { return token }
        let names = (hasOwnControlPlane ? ["CACERT", "CERT", "KEY"] : []) + ["BROKER_CERT"]
        let variables = names.map { "APUSCTL_\($0)='\(certificateFile)'" }
        return token + "\nFor apus ctl and apus mesh: export \(variables.joined(separator: " "))"
    }
}

/// Rejects a caller that has neither a mesh identity nor the operator's token.
struct OperatorGuard: RouterMiddleware {
    let token: String

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let given = request.headers[.authorization]?.split(separator: " ").last.map(String.init) ?? ""
        // Digests, so that the time of the comparison says nothing about the token.
        guard CallingWorkload.id != nil || Secrets.digest(given) == Secrets.digest(token) else {
            throw Problem.unauthorized("Send the token in mesh/operator.token as `Authorization: Bearer …`.")
        }
        return try await next(request, context)
    }
}
