import ApusApp
import ApusSiteHealth
import ApusSites
import HTTPTypes

/// Rejects the public requests that this site cannot serve, and names the site and its state in the header `Apus-Site`.
struct SiteMiddleware: RouterMiddleware {
    typealias Context = ServiceContext

    private static let header: HTTPField.Name = HTTPField.Name("Apus-Site")!
    private static let statusPaths: Set<String> = ["/livez", "/readyz", "/metrics", "/site", "/sale"]

    let site: LocalSite
    let admission: SiteAdmission

    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        let path: String = request.uri.path
        let isRead: Bool = request.method == .get || request.method == .head
        // Recording the activity at the start of a write gives idle sites time to wake up.
        if !isRead { site.activity.record() }
        defer { if !isRead { site.activity.record() } }
        do {
            if !Self.statusPaths.contains(path) { try await admission.admit(path, isRead: isRead) }
            var response: Response = try await next(request, context)
            response.headers[Self.header] = label
            return response
        } catch var problem as Problem {
            // The port gives a missing token its problem type later, and only if the problem is unchanged.
            if problem.status != 401 { problem.headers[Self.header.rawName] = label }
            throw problem
        }
    }

    private var label: String {
        site.name + (site.network.view.hasMajority ? "" : "; minority") + (site.isDraining ? "; draining" : "")
    }
}
