import ApusApp
import ApusSites

struct SiteChoice: Sendable, Equatable {
    let name: String
    let file: String
    let map: SiteMap

    var isFirst: Bool { map.sites.first?.name == name }
    var endpointCount: Int { map[name]?.links.count ?? 0 }

    /// Marks the databases as this site's, guards the public port, and runs the site's network and endpoint.
    func attach(to process: inout ProcessContext) async throws {
        let app: AppContext = process.app
        for part in ShopPart.allCases where !part.siteMigrations.isEmpty {
            guard let database = process.data.databases(of: part.rawValue).first else { continue }
            try await SiteMark.write(self, to: database)
        }
        let site = LocalSite(name, of: map, logger: app.logger)
        process.provide(ComponentContext.topologyKey, site)
        process.services.append(site.network)
        let admission = SiteAdmission(site, in: app)
        process.frontServices.append(admission)
        process.middleware.append(SiteMiddleware(site: site, admission: admission))
        // The link is beside the port that buyers call.
        let hasGateway: Bool = try app.variables.flag("APUS_GATEWAY") == true
        guard let entry = process.instances.first(where: { !hasGateway || $0.component == RunPlan.gateway }),
            entry.number <= endpointCount
        else { return }
        process.frontServices.append(SiteEndpoint.ofShop(site, index: entry.number - 1, in: app))
    }
}
