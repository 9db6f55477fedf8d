import ApusDocuments
import ApusPatterns

/// In a cluster, an invalid listener is reported in the status and the others keep working. Here it causes a warning.
extension GatewayAPIReader {
    /// The port and hostname of a listener, which later listeners of its `Gateway` cannot use.
    struct PortClaim {
        let gateway: String
        let port: String?
        let transport: String
        let hostname: String?
    }

    private static let transports: [String: String] = [
        "HTTP": "HTTP", "HTTPS": "TLS", "TLS": "TLS", "TCP": "TCP", "UDP": "UDP",
    ]

    /// Returns whether a listener is to be read, and warns if not.
    func admits(_ listener: PolicyNode, of owner: KubernetesObject, gateway: String) -> Bool {
        guard let name = listener.text(at: "protocol") else { return true }
        guard let transport = Self.transports[name] else {
            // Pass a likely typo on to the reader, which fails: skipping it would close a port that is in use.
            guard EditDistance.nearest(to: name, among: Self.transports.keys.sorted()) == nil else { return true }
            draft.warn(listener, "not opened: the protocol \(name.debugDescription) is not supported")
            return false
        }
        let claim = PortClaim(
            gateway: gateway, port: listener.text(at: "port"), transport: transport,
            hostname: listener.text(at: "hostname")?.lowercased())
        let isTaken = portClaims.contains {
            $0.gateway == gateway && $0.port == claim.port && ![$0.transport, transport].contains("UDP")
                && ($0.transport != transport || $0.hostname == claim.hostname)
        }
        if isTaken, owner.kind == .listenerSet {
            draft.warn(
                listener, "not opened: an earlier listener has its port with another protocol or the same hostname")
            return false
        }
        let isPassthrough = listener.nodes(at: "tls").first?.text(at: "mode") == "Passthrough"
        for node in listener.nodes(at: "tls", "certificateRefs") where !isPassthrough {
            guard let problem = problem(withSecret: node, of: owner) else { continue }
            draft.warn(node, "\(problem), so this listener is not opened")
            return false
        }
        portClaims.append(claim)
        return true
    }

    /// Returns why a reference to a `Secret` or a `ConfigMap` cannot be followed; nil if it can, or if it is malformed.
    func problem(withSecret node: PolicyNode, of owner: KubernetesObject) -> String? {
        guard ["", "core"].contains(node.text(at: "group") ?? ""),
            ["Secret", "ConfigMap"].contains(node.text(at: "kind") ?? "Secret")
        else { return "expected a Secret or a ConfigMap" }
        guard let secret = try? secret(node, of: owner), !secret.isGranted(to: owner, by: grants) else { return nil }
        return "no ReferenceGrant allows \(secret.title)"
    }

    func secret(_ node: PolicyNode, of owner: KubernetesObject) throws -> ObjectReference {
        try node.fields { try ObjectReference($0, from: owner, kinds: "Secret", "ConfigMap") }
    }
}
