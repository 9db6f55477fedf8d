import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusPlacement
import ApusPrimitives
import ApusTraffic

/// The top level of the native format, apart from routes and services.
struct SiteSettings {
    static let defaultListener = "default"

    var settings = GatewaySettings()
    var options = RouteOptions()
    var bodyRule = MirrorRule.BodyRule.ignored
    var listen: [GatewayListener] = []
    var admin: GatewayListener?
    /// The host on which the ports of `Gateway`s listen, unless they are in `ports`.
    var bindHost = "127.0.0.1"
    var ports: [Int: GatewayListener] = [:]
    /// Whether different `Gateway`s may share a port, and with it their routes.
    var mergesGateways = false
    var secretsDirectory: String?
    var acme: AutomaticCertificates?
    var namespace = "default"
    var labels: [String: String] = [:]

    init() { settings.hiddenPrefixes = [] }

    var zone: String? { settings.zone?.zone }

    mutating func read(_ fields: PolicyFields) throws {
        let state = try fields["state"]?.path() ?? settings.stateDirectory
        acme = try fields["acme"]?.fields { try AutomaticCertificates($0, state: state) } ?? acme
        settings.stateDirectory = state ?? acme?.settings.stateDirectory
        settings.acme = acme?.settings
        for node in try fields.list("listen") {
            let name = Self.defaultListener + (listen.isEmpty ? "" : "-\(listen.count + 1)")
            listen.append(try listener(node, name: name))
        }
        if let node = fields["admin"] { admin = try listener(node, name: GatewayPolicy.adminListener) }
        for (key, node) in try fields["ports"]?.entries() ?? [] {
            guard let port = UInt16(key) else { throw node.error("the key must be a port of a Gateway") }
            ports[Int(port)] = try listener(node, name: key, allowsTLS: false)
        }
        bindHost = try fields["bind"]?.hostName() ?? bindHost
        mergesGateways = try fields["mergeGateways"]?.bool() ?? mergesGateways
        secretsDirectory = try fields["secrets"]?.path() ?? secretsDirectory
        namespace = try fields["namespace"]?.hostName() ?? namespace
        labels = try fields["labels"]?.labels() ?? labels
        bodyRule = try fields["compare"].map(MirrorRule.BodyRule.init) ?? bodyRule
        try settings.read(fields)
        try options.read(fields)
        try options.readAccess(fields, route: "")
    }

    func listener(_ node: PolicyNode, name: String, allowsTLS: Bool = true) throws -> GatewayListener {
        func socket(_ node: PolicyNode) throws -> GatewayListener {
            try node.value("a port like 8080, or an address like 0.0.0.0:8080") { text in
                guard let address = HostPort(text.contains(":") ? text : "127.0.0.1:" + text),
                    HostPort.isHost(address.host)
                else { return nil }
                return GatewayListener(name: name, host: address.host, port: address.port)
            }
        }
        guard !node.isScalar else { return try socket(node) }
        return try node.fields { fields in
            var listener = try socket(fields.require("address"))
            if let node = fields["proxyProtocol"] { try listener.readProxyProtocol(node) }
            if allowsTLS { listener.tls = try tls(fields) }
            if listener.tls != nil { listener.requiresMatchingServerName = try fields["strictSNI"]?.bool() ?? false }
            return listener
        }
    }

    private func tls(_ fields: PolicyFields) throws -> ServerTLS? {
        let (clients, version) = (fields["clientCA"], fields["minimumTLS"])
        guard fields["tls"] != nil || clients != nil || version != nil else { return nil }
        let certificates = try fields.require("tls").list().flatMap { try $0.fields(self.certificates) }
        var tls = ServerTLS(certificates: certificates)
        if let clients { tls.clientCertificates = .required(authoritiesFile: try clients.path()) }
        if let version { tls.minimumVersion = try version.choice(["1.2": .tls12, "1.3": .tls13]) }
        return tls
    }

    private func certificates(_ fields: PolicyFields) throws -> [ServerTLS.Certificate] {
        if let node = fields["acme"] {
            guard let acme else { throw node.error("needs the top-level 'acme', in this file or an earlier one") }
            return try acme.certificates(for: node.list().map { try $0.hostPattern() }, at: node)
        }
        let certificate = try ServerTLS.Certificate(
            chainFile: fields.require("certificate").path(), keyFile: fields.require("key").path(),
            hosts: fields.list("hosts").map { try $0.hostPattern() }.serverNames)
        return [certificate]
    }
}
