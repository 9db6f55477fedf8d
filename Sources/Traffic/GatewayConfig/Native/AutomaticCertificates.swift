import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusTraffic

struct AutomaticCertificates {
    private(set) var settings: ACMESettings
    /// The `Secret`s of `Gateway`s that ACME replaces, as `name` or `namespace/name`.
    let secrets: [String]
    let node: PolicyNode

    /// - Parameter state: the `state` of the top level, which is the default.
    init(_ fields: PolicyFields, state: String?) throws {
        node = fields.node
        let terms = try fields.require("acceptTerms")
        guard try terms.bool() else { throw terms.error("the authority issues nothing unless you accept its terms") }
        settings = ACMESettings(stateDirectory: try fields["state"]?.path() ?? state ?? fields.require("state").path())
        secrets = try fields["secrets"]?.strings() ?? []
        settings.email = try fields["email"]?.value("an email address") { $0.contains("@") ? $0 : nil }
        settings.trustRootsFile = try fields["ca"]?.path()
        if let node = fields["directory"] {
            settings.directoryURL = try node.value("an https URL") { ACMESettings.isDirectoryURL($0) ? $0 : nil }
        }
        settings.externalAccount = try fields["externalAccount"]?.fields {
            try ACMESettings.ExternalAccount(keyID: $0.require("keyID").string(), keyFile: $0.require("keyFile").path())
        }
    }

    /// Returns one certificate for each host, so that a name that fails does not hold up the others.
    func certificates(for hosts: [HostPattern], at node: PolicyNode) throws -> [ServerTLS.Certificate] {
        try hosts.map(\.description).withoutRepeats.map { host in
            guard ACMESettings.canValidate(host) else {
                throw node.error("ACME needs DNS names without wildcards, found '\(host)'")
            }
            return settings.certificate(for: host)
        }
    }
}
