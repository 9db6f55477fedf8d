import ApusConsole
import ApusControlPlane
import ApusCoordination
import ApusDialects
import ApusText

/// The compatibility APIs and the console to serve, from the flags that `apus server` and `apus dialects` share.
struct DialectOptions: Sendable {
    private(set) var server: DialectSettings?
    private(set) var console: ConsoleSettings?
    let keyFile: String?
    let tokenFile: String?
    let busURL: String?

    /// Nil if the flags ask for nothing.
    init?(_ values: FlagValues) throws(CommandError) {
        keyFile = values.nonEmpty("config-key-file")
        tokenFile = values.nonEmpty("registry-token-file")
        busURL = values.nonEmpty("config-bus")
        if let address = try values.address("dialects") {
            server = try Self.settings(values, address)
        } else if values.nonEmpty("dns") ?? tokenFile != nil
            || ["nacos-grpc", "open-dialects"].contains(where: values.truth)
        {
            throw CommandError("--dns, --nacos-grpc, --open-dialects and --registry-token-file need --dialects")
        }
        if let address = try values.address("console") {
            console = ConsoleSettings(
                host: address.host, port: address.port, hostNames: Set(try values.hostNames("console-names")))
        }
        if server == nil && console == nil && busURL == nil { return nil }
    }

    private static func settings(_ values: FlagValues, _ address: ServiceURL) throws(CommandError) -> DialectSettings {
        var settings = DialectSettings()
        (settings.host, settings.port) = (address.host, address.port)
        if let dns = try values.address("dns") { (settings.dnsHost, settings.dnsPort) = (dns.host, dns.port) }
        settings.dnsDomains = try values.hostNames("dns-domains")
        settings.dnsClients = values.names("dns-clients")
        settings.datacenter = values.text("datacenter")
        settings.servesNacosGRPC = values.truth("nacos-grpc")
        settings.allowsAnonymousCallers = values.truth("open-dialects")
        settings.selfPreservation?.duration = values.duration("self-preservation")
        do {
            settings.registryTokens = try values.nonEmpty("registry-token-file").map(RegistryTokens.init(file:))
            try settings.validateChoices()
        } catch {
            throw CommandError((error as? CoordinationError)?.message ?? "\(error)")
        }
        return settings
    }
}

extension FlagValues {
    fileprivate func nonEmpty(_ name: String) -> String? { text(name).isEmpty ? nil : text(name) }

    fileprivate func address(_ name: String) throws(CommandError) -> ServiceURL? {
        guard let text = nonEmpty(name) else { return nil }
        let prefix = text.hasPrefix("http://") ? "" : Int(text) == nil ? "http://" : "http://127.0.0.1:"
        guard let url = try? ServiceURL(prefix + text) else {
            throw CommandError("--\(name): '\(text)' is not a port or an address such as 127.0.0.1:8500")
        }
        return url
    }

    fileprivate func hostNames(_ name: String) throws(CommandError) -> [String] {
        try names(name).map { text throws(CommandError) in
            guard let host = HostName.canonical(text) else {
                throw CommandError("--\(name): '\(text)' is not a domain name")
            }
            return host
        }
    }
}
