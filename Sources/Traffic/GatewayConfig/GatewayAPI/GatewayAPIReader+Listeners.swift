import ApusDocuments
import ApusHTTP
import ApusTraffic

extension GatewayAPIReader {
    func readGateway(_ object: KubernetesObject, _ spec: PolicyFields) throws {
        // These fields concern only the deployment of the gateway in Kubernetes.
        spec.ignore("gatewayClassName", "infrastructure")
        var parent = Parent(gateway: object.title)
        if let node = spec["addresses"] {
            draft.warn(node, "not assigned by the gateway; 'bind' and 'ports' say where it listens")
        }
        try spec["allowedListeners"]?.fields { allowed in
            try allowed["namespaces"]?.fields {
                parent.listenerSets = try .read($0, owner: object.namespace, default: .nobody)
            }
        }
        try spec["tls"]?.fields { tls in
            try tls["frontend"]?.fields { parent.clientCertificates = try frontend($0, of: object) }
            guard let node = try tls["backend"]?.fields({ $0["clientCertificateRef"] }) else { return }
            parent.identity = ClientIdentity(
                certificateFile: try file("tls.crt", of: node, owner: object),
                keyFile: try file("tls.key", of: node, owner: object))
        }
        try readListeners(object, spec, inheriting: parent)
    }

    func readListenerSet(_ object: KubernetesObject, _ spec: PolicyFields) throws {
        let target = try spec.require("parentRef").fields { try ObjectReference($0, from: object, kinds: "Gateway") }
        guard let parent = parents[target.title], parent.listenerSets.allows(object.namespace, in: draft) else {
            spec.ignore("listeners")
            parents[object.title] = Parent()
            return draft.warn(
                target.node, "not opened: \(target.title) is missing, or its allowedListeners exclude this one")
        }
        try readListeners(object, spec, inheriting: parent)
    }

    private func readListeners(_ object: KubernetesObject, _ spec: PolicyFields, inheriting base: Parent) throws {
        var parent = base
        parent.listeners = []
        for node in try spec.require("listeners").list() where admits(node, of: object, gateway: base.gateway) {
            try node.fields { fields in
                fields.ignore("tls")
                var listener = try Self.listener(fields, of: object)
                guard let mode = try Self.mode(fields) else {
                    return draft.warn(
                        try fields.require("protocol"), "UDP is not supported, so this listener is not opened")
                }
                listener.mode = mode
                if mode == .tcp, let node = fields["hostname"] { throw node.error("TCP has no host names") }
                for kind in listener.kinds where !mode.routeKinds.map(\.name).contains(kind) {
                    draft.warn(node, "allowedRoutes names \(kind), which cannot attach to this protocol")
                }
                var tls: ServerTLS?
                if mode.terminatesTLS {
                    tls = try fields.require("tls").fields {
                        try serverTLS($0, hostname: listener.hostname, of: object)
                    }
                    let clients = base.clientCertificates[listener.port] ?? base.clientCertificates[nil]
                    if let clients { tls?.clientCertificates = clients }
                } else if mode != .passthrough, let node = fields["tls"] {
                    throw node.error("needs the protocol HTTPS or TLS")
                }
                let index = try draft.listener(
                    of: base.gateway, port: listener.port, host: nil, mode: mode, tls: tls, at: node)
                // Even without routes, a listener hides its hosts from less specific listeners.
                draft.listeners[index].reserve([listener.hostname], for: mode)
                if mode.isHTTP {
                    draft.listeners[index].claims.append(
                        HostClaim(host: listener.hostname, rules: [], order: .bySpecificity, scope: listener.hostname))
                }
                parent.listeners.append((listener, index))
            }
        }
        parents[object.title] = parent
    }

    private static func mode(_ fields: PolicyFields) throws -> ServerMode? {
        let name = try fields.require("protocol")
        if try name.string() == "UDP" { return nil }
        let mode = try name.choice(["HTTP": ServerMode.http, "HTTPS": .https, "TCP": .tcp, "TLS": .terminate])
        guard mode == .terminate, let node = try PolicyFields(fields.require("tls"))["mode"] else { return mode }
        return try node.choice(["Terminate": ServerMode.terminate, "Passthrough": .passthrough])
    }

    private static func listener(_ fields: PolicyFields, of owner: KubernetesObject) throws -> Listener {
        var listener = Listener(
            name: try fields.require("name").string(), port: try fields.require("port").port(),
            hostname: try fields["hostname"]?.hostPattern() ?? .any, namespaces: .only(owner.namespace))
        try fields["allowedRoutes"]?.fields { allowed in
            try allowed["namespaces"]?.fields {
                listener.namespaces = try .read($0, owner: owner.namespace, default: listener.namespaces)
            }
            listener.kinds = try allowed.list("kinds").map { try PolicyFields($0).require("kind").string() }
        }
        return listener
    }

    private func serverTLS(_ fields: PolicyFields, hostname: HostPattern, of owner: KubernetesObject) throws
        -> ServerTLS
    {
        try fields["mode"]?.choice(["Terminate": ()])
        let secrets = try fields.require("certificateRefs").list().map { try secret($0, of: owner) }
        // With several certificates, the server name selects one by the names that they contain.
        return ServerTLS(
            certificates: try secrets.flatMap {
                try draft.certificates(
                    $0.name, in: $0.namespace, hosts: [hostname], namesDecide: secrets.count > 1, at: $0.node)
            })
    }

    private func frontend(_ fields: PolicyFields, of owner: KubernetesObject) throws -> [Int?: ServerTLS
        .ClientCertificates]
    {
        func rule(_ tls: PolicyFields) throws -> ServerTLS.ClientCertificates {
            guard let node = tls["validation"] else { return .none }
            return try node.fields {
                let required = ServerTLS.ClientCertificates.required(authoritiesFile: try authorities($0, of: owner))
                guard let mode = $0["mode"] else { return required }
                return try mode.choice(["AllowValidOnly": required, "AllowInsecureFallback": .none])
            }
        }
        var rules: [Int?: ServerTLS.ClientCertificates] = [:]
        rules[nil] = try fields["default"]?.fields(rule)
        for node in try fields.list("perPort") {
            try node.fields { rules[try $0.require("port").port()] = try $0.require("tls").fields(rule) }
        }
        return rules
    }

    func authorities(_ fields: PolicyFields, of owner: KubernetesObject) throws -> String {
        let node = try fields.require("caCertificateRefs")
        guard try node.list().count == 1 else {
            throw node.error("expected one reference; its ca.crt can hold several certificates")
        }
        return try file("ca.crt", of: node.list()[0], owner: owner)
    }

    private func file(_ name: String, of node: PolicyNode, owner: KubernetesObject) throws -> String {
        if let problem = problem(withSecret: node, of: owner) { return draft.unusableFile(because: problem, at: node) }
        let secret = try secret(node, of: owner)
        return draft.secret(secret.name, in: secret.namespace, file: name, at: node)
    }
}
