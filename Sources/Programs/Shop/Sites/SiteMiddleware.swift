import ApusApp
import ApusSiteHealth
import ApusSites
import HTTPTypes

/// Rejects requests that this site cannot serve, and names the site and its state in the header `Apus-Site`.
struct SiteMiddleware: RouterMiddleware {
    typealias Context = ServiceContext

    private static let header = HTTPField.Name("Apus-Site")!
    private static let pathsForOperators = ["/internal/", "/livez", "/readyz", "/metrics", LocalSite.path]

    let replica: SiteReplica
    /// Returns whether a `GET` of a path may be served before the replica is ready.
    let allowsStaleRead: @Sendable (_ path: String) async -> Bool

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let isRead: Bool = request.method == .get || request.method == .head
        // Recording the activity at the start of a write gives idle sites time to wake up.
        if !isRead { replica.site.activity.record() }
        defer { if !isRead { replica.site.activity.record() } }
        do {
            try await admit(request.uri.path, isRead: isRead)
            var response = try await next(request, context)
            response.headers[Self.header] = label
            return response
        } catch var problem as Problem {
            problem.headers[Self.header.rawName] = label
            throw problem
        }
    }

    private func admit(_ path: String, isRead: Bool) async throws {
        guard !Self.pathsForOperators.contains(where: path.hasPrefix) else { return }
        if isRead, !replica.isReady, await allowsStaleRead(path) { return try await replica.admitStaleRead() }
        try await replica.admit()
    }

    private var label: String {
        let site = replica.site
        return site.name + (site.network.view.hasMajority ? "" : "; minority") + (site.isDraining ? "; draining" : "")
    }
}

extension LocalSite {
    static let path = "/site"

    /// The response of `GET /site`.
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
