import ApusDocuments
import ApusHTTP
import ApusTraffic

struct IstioServer {
    let port: Int
    let listener: Int
    let mode: ServerMode
    private(set) var redirectsToHTTPS = false
    /// The hosts, each with the namespace whose routes may use it; `*` allows any namespace.
    let hosts: [(namespace: String, pattern: HostPattern)]

    /// Returns nil for `AUTO_PASSTHROUGH`, which would let a client reach any service.
    init?(_ fields: PolicyFields, of gateway: KubernetesObject, draft: PolicyDraft) throws {
        fields.ignore("name", "bind")
        let name: String
        (port, name) = try fields.require("port").fields { port in
            port.ignore("name", "targetPort")
            let known = ["HTTP", "HTTPS", "HTTP2", "GRPC", "GRPC-WEB", "TCP", "TLS", "MONGO", "MYSQL", "REDIS"]
            let name = try port.require("protocol").value("HTTP, HTTPS, HTTP2, GRPC, TCP or TLS") { text in
                known.first { $0 == text.uppercased() }
            }
            return (try port.require("number").port(), name)
        }
        hosts = try fields.require("hosts").list().map { node in
            try node.value("a host like *.shop.example or namespace/shop.example") { text in
                let parts = text.split(separator: "/", maxSplits: 1).map(String.init)
                let namespace = parts.count < 2 ? "*" : parts[0] == "." ? gateway.namespace : parts[0]
                return parts.last.flatMap(HostPattern.init(validating:)).map { (namespace, $0) }
            }
        }
        let options = try fields["tls"].map(PolicyFields.init)
        let tlsMode = try options?["mode"]?.string() ?? "PASSTHROUGH"
        guard tlsMode != "AUTO_PASSTHROUGH" else {
            draft.warn(fields.node, "AUTO_PASSTHROUGH is not supported, so this server is not opened")
            return nil
        }
        let passesThrough = tlsMode == "PASSTHROUGH"
        if name == "HTTPS" {
            mode = options != nil && passesThrough ? .passthrough : .https
        } else if name.hasPrefix("HTTP") || name.hasPrefix("GRPC") {
            guard passesThrough else { throw try fields.require("tls").error("a TLS mode needs the protocol HTTPS") }
            mode = .http
        } else {
            mode = !passesThrough ? .terminate : name == "TLS" || options != nil ? .passthrough : .tcp
        }
        let redirects = try options?["httpsRedirect"]?.bool() == true
        if mode == .http { redirectsToHTTPS = redirects }
        var tls: ServerTLS?
        if mode.terminatesTLS {
            tls = try Self.tls(
                options ?? PolicyFields(fields.require("tls")), hosts: hosts.map(\.pattern), draft: draft)
        }
        // With passthrough, the remaining options have no effect.
        if mode != .passthrough { try options?.refuseOthers() }
        listener = try draft.listener(
            of: "Istio " + gateway.title, port: port, host: fields["bind"]?.hostName(), mode: mode, tls: tls,
            at: fields.node)
        draft.listeners[listener].reserve(hosts.map(\.pattern), for: mode)
    }

    private static func tls(_ fields: PolicyFields, hosts: [HostPattern], draft: PolicyDraft) throws -> ServerTLS {
        enum Mode { case simple, mutual, optional, mesh }
        let mode = try fields.require("mode").choice([
            "SIMPLE": Mode.simple, "MUTUAL": .mutual, "OPTIONAL_MUTUAL": .optional, "ISTIO_MUTUAL": .mesh,
        ])
        fields.ignore("serverCertificate", "privateKey", "caCertificates")
        var secrets = try (fields.list("credentialName") + fields.list("credentialNames")).map { try $0.hostName() }
        if mode == .mesh { secrets = [IstioReader.meshSecret] }
        func file(_ key: String) throws -> String {
            try draft.require(file: fields.require(key).path(), at: fields.require(key))
        }
        let namespace = draft.site.namespace
        var tls = ServerTLS(
            certificates: try secrets.flatMap {
                try draft.certificates($0, in: namespace, hosts: hosts, at: fields.node)
            })
        if secrets.isEmpty {
            tls.certificates = [
                .init(
                    chainFile: try file("serverCertificate"), keyFile: try file("privateKey"), hosts: hosts.serverNames)
            ]
        }
        if mode != .simple {
            let secret = try fields["caCertCredentialName"]?.hostName() ?? secrets.first
            let path =
                try secret.map { draft.secret($0, in: namespace, file: "ca.crt", at: fields.node) }
                ?? file("caCertificates")
            tls.clientCertificates =
                mode == .optional ? .optional(authoritiesFile: path) : .required(authoritiesFile: path)
        }
        func version(_ key: String, automatic: ServerTLS.Version) throws -> ServerTLS.Version {
            try fields[key]?.choice(["TLS_AUTO": automatic, "TLSV1_2": .tls12, "TLSV1_3": .tls13]) ?? automatic
        }
        tls.minimumVersion = try version("minProtocolVersion", automatic: .tls12)
        tls.maximumVersion = try version("maxProtocolVersion", automatic: .tls13)
        return tls
    }
}
