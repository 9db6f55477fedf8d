import ApusApp
import ApusSites

struct SiteChoice: Sendable, Equatable {
    let name: String
    let file: String
    let map: SiteMap

    var isFirst: Bool { map.sites.first?.name == name }
    var endpointCount: Int { map[name]?.links.count ?? 0 }

    /// Marks the databases as this site's, and runs its network, and its endpoint beside a gateway.
    func attach(to process: inout ProcessContext) async throws {
        let app: AppContext = process.app
        for part in ShopPart.allCases {
            guard let database = process.data.databases(of: part.rawValue).first else { continue }
            try await SiteMark.write(self, of: part, to: database)
        }
        let site = LocalSite(name, of: map, logger: app.logger)
        process.provide(ComponentContext.topologyKey, site)
        process.services.append(site.network)
        guard let gateway = process.instances.first(where: { $0.component == RunPlan.gateway }),
            gateway.number <= endpointCount
        else { return }
        process.frontServices.append(SiteEndpoint.ofShop(site, index: gateway.number - 1, in: app))
    }
}
