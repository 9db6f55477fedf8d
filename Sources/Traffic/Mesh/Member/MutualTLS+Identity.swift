public import ApusHTTP
public import ApusIdentity
import ApusObservability
import ApusPrimitives
public import Logging

extension MutualTLS {
    /// Creates the TLS identity of a workload that only calls the mesh, such as a gateway. It follows the renewals of
    /// `identity`, which the caller runs.
    ///
    /// A workload that the mesh calls needs a `MeshMember` instead, which also enforces the policies.
    public convenience init(identity: WorkloadIdentity, logger: Logger = Logger(label: "apus.mesh")) {
        let logger: Logger = logger.lateBound
        self.init(logger: logger)
        identity.onChange { [self] in adopt($0, logger: logger) }
    }

    /// Uses `certificate` for new connections, or logs why it cannot and returns false.
    @discardableResult
    func adopt(_ certificate: WorkloadCertificate, logger: Logger) -> Bool {
        do {
            try update(chain: certificate.chain, key: certificate.key, roots: certificate.roots)
            return true
        } catch {
            logger.error("the new certificate cannot be used", metadata: ["reason": "\(ErrorText.describe(error))"])
            return false
        }
    }
}
