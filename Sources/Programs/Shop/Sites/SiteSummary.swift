import ApusApp
import ApusSiteHealth
import ApusSites

/// The health of all sites, as one of them sees it.
struct SiteSummary: Codable, Sendable {
    struct Entry: Codable, Sendable {
        let name: String
        let condition: SiteCondition
        let reachable: Bool
    }

    static let method: RPCMethod<NoContent, SiteSummary> = RPCMethod("shop.Sites.Summary", .safe, rest: "GET /site")

    let site: String
    let minority: Bool
    let sites: [Entry]

    /// Declares the method for a standalone shop too, because a gateway gets its routes from the program alone.
    static func expose(in app: ComponentContext) {
        app.expose(method, to: .anyone) { [topology = app.topology] _ in
            guard let topology else { throw Problem.notFound("This shop is not one of several sites.") }
            return topology.summary
        }
    }
}

extension LocalSite {
    var summary: SiteSummary {
        let view: SiteView = network.view
        return SiteSummary(
            site: name, minority: !view.hasMajority,
            sites: view.sites.map { .init(name: $0.name, condition: $0.condition, reachable: $0.isReachable) })
    }
}
