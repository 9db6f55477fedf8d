import ApusDNS
import ApusSites
import ArgumentParser
import Logging

struct DNSArguments: ParsableArguments {
    @Option(help: ArgumentHelp("The YAML file with zones, steered names and client networks.", valueName: "file"))
    var config: String?
    @Option(
        help: ArgumentHelp(
            "The address for UDP and TCP; may be repeated. (default: 127.0.0.1:53)", valueName: "ip:port"))
    var listen: [String] = []
    @Option(help: ArgumentHelp("A zone file; may be repeated.", valueName: "[origin=]file")) var zone: [String] = []
    @Option(help: "A name that is steered to the nearest healthy site; may be repeated.") var name: [String] = []
    @Option(help: ArgumentHelp("The site file.", valueName: "file")) var sites: String?
    @Option(help: "The site that this server is in.") var site: String?
    @Flag(help: "Explain the routing of each steered name to any client, in the TXT records of _why.NAME.")
    var explain = false

    var options: DNSOptions {
        var options = DNSOptions { path in
            try SiteMap(contentsOf: path).sites.map { site in
                SteeredSite(
                    name: site.name, addresses: site.addresses,
                    location: site.location.map { ($0.latitude, $0.longitude) }, weight: site.weight)
            }
        }
        (options.configuration, options.listen, options.zones, options.names) = (config, listen, zone, name)
        (options.sitesFile, options.site, options.explains) = (sites, site, explain)
        return options
    }

    /// Nil without sites.
    static func network(of content: DNSContent, logger: Logger) throws -> SiteNetwork? {
        try content.sitesFile.map { SiteNetwork(try SiteMap(contentsOf: $0), local: content.localSite, logger: logger) }
    }
}
