import ApusHosting
import ApusRPC
import ApusSiteHealth
import ApusSites
import HTTPTypes
import Hummingbird

/// Keeps customers from a site that cannot serve them, and tells them which site answers and whether it is cut off.
struct SiteMiddleware: RouterMiddleware {
    typealias Context = ServiceContext

    private static let header = HTTPField.Name("Apus-Site")!
    private static let pathsForOperators = ["/internal/", "/livez", "/readyz", "/metrics", LocalSite.path]

    let replica: SiteReplica

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        do {
            if !Self.pathsForOperators.contains(where: request.uri.path.hasPrefix) { try await replica.admit() }
            var response = try await next(request, context)
            response.headers[Self.header] = label
            return response
        } catch var problem as Problem {
            problem.headers[Self.header.rawName] = label
            throw problem
        }
    }

    private var label: String {
        let site = replica.site
        return site.name + (site.network.view.hasMajority ? "" : "; minority") + (site.isDraining ? "; draining" : "")
    }
}

extension LocalSite {
    static let path = "/site"

    /// What `GET /site` answers.
    struct Summary: Encodable {
        struct Entry: Encodable {
            let name: String
            let condition: SiteCondition
            let reachable: Bool
        }

        let site: String
        let minority: Bool
        let sites: [Entry]
    }

    var summary: Summary {
        let view = network.view
        return Summary(
            site: name, minority: !view.hasMajority,
            sites: view.sites.map { .init(name: $0.name, condition: $0.condition, reachable: $0.isReachable) })
    }
}
