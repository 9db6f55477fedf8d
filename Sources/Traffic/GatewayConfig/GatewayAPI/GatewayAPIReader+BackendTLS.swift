import ApusDocuments
import ApusTraffic

extension GatewayAPIReader {
    func readBackendTLS(_ object: KubernetesObject, _ spec: PolicyFields) throws {
        let tls = try spec.require("validation").fields { try validation($0, of: object) }
        for node in try spec.require("targetRefs").list() {
            try node.fields { fields in
                let target = try ObjectReference(fields, from: object, kinds: "Service", "ServiceImport")
                let (section, ports) = (try fields["sectionName"]?.string(), draft.services.ports(of: target.service))
                if draft.services.backendTLS[target.service]?.contains(where: { $0.section == section }) == true {
                    return draft.warn(node, "has no effect: another BackendTLSPolicy for this target takes precedence")
                }
                if let section, !ports.contains(where: { $0.name == section }) {
                    draft.warn(
                        node,
                        ports.isEmpty
                            ? "the ports of \(target.title) are not in the files, so the policy applies to all of them"
                            : "has no effect: \(target.title) has no port named \(section)")
                }
                draft.services.backendTLS[target.service, default: []].append(BackendTLS(section: section, tls: tls))
            }
        }
    }

    /// Reads `validation`. Returns nil if the reference to the CA certificate is invalid.
    private func validation(_ fields: PolicyFields, of object: KubernetesObject) throws -> UpstreamTLS? {
        var tls = UpstreamTLS(serverName: try fields.require("hostname").hostName())
        tls.subjectAltNames = try fields.list("subjectAltNames").map { node in
            try node.fields {
                try $0.require($0.require("type").choice(["Hostname": "hostname", "URI": "uri"])).string()
            }
        }
        if try fields["wellKnownCACertificates"]?.choice(["System": true]) == true {
            if try !fields.list("caCertificateRefs").isEmpty {
                try fields.allowOne(of: "caCertificateRefs", "wellKnownCACertificates")
            }
            return tls
        }
        for node in try fields.list("caCertificateRefs") {
            guard let problem = problem(withSecret: node, of: object) else { continue }
            draft.warn(node, "\(problem), so requests to the targets of \(object.title) get 503")
            return nil
        }
        tls.trustRootsFile = try authorities(fields, of: object)
        return tls
    }
}
