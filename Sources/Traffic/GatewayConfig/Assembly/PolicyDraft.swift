import ApusDocuments
import ApusGateway
import ApusTraffic
import Foundation

/// The configuration under construction, to which the readers of all formats add.
final class PolicyDraft {
    let environment: PolicyEnvironment = PolicyEnvironment()
    var site = SiteSettings()
    /// Whether this configures a sidecar, which opens no `Gateway` and gets its identity from the mesh, not from files.
    var isSidecar = false
    var services = KnownServices()
    var security: IstioSecurityReader = IstioSecurityReader(nil)
    var listeners: [ListenerDraft] = []
    /// The listeners of `listen`, then those of `tcp`.
    var ownListeners: [ListenerDraft] = []
    /// The routes that name no `Gateway`. The listeners of `listen` serve them.
    var defaultClaims: [HostClaim] = []
    /// The `Gateway` that is missing from the files, and whose routes the default listener serves instead.
    var absentGateway: String?
    var bindings: [RouteBinding] = []
    var skipped: [String] = []
    /// The indices of the routes that were generated instead of read from a file.
    private(set) var implicitRoutes: Set<Int> = []
    private(set) var routes: [GatewayPolicy.Route] = []
    private(set) var warnings: [String] = []
    private(set) var missingSecrets: [String] = []
    private var objects: [KubernetesObject.Kind: [String: KubernetesObject]] = [:]
    private var problems: [String] = []

    /// As with `kubectl apply`, an object replaces an earlier one of the same name.
    func add(_ document: PolicyNode) throws {
        if try security.take(document) { return }
        let fields = try PolicyFields(document)
        let kind = try fields.require("kind")
        if try kind.string().hasSuffix("List"), let items = fields["items"] {
            return try items.list().filter { !$0.isNull }.forEach(add)
        }
        guard let object = try KubernetesObject(document, defaultNamespace: site.namespace) else {
            let foreign = try ForeignObject(fields)
            if try !KubernetesService.read(document, foreign, into: self) { try foreign.skip(in: self) }
            return
        }
        if isSidecar, object.kind == .gateway || object.kind == .istioGateway { return }
        if let old = objects[object.kind, default: [:]].updateValue(object, forKey: object.qualifiedName) {
            warn(kind, "\(object.title) replaces the one at \(old.spec.origin)")
        }
    }

    func add(_ route: GatewayPolicy.Route) -> Int {
        routes.append(route)
        return routes.count - 1
    }

    /// Adds a default route, which others may shadow without a warning.
    func addImplicit(_ route: GatewayPolicy.Route) -> Int {
        implicitRoutes.insert(routes.count)
        return add(route)
    }

    func newRoute(named name: String, at node: PolicyNode) -> GatewayPolicy.Route {
        var route = GatewayPolicy.Route(TrafficRoute(name: name), options: site.options)
        route.traffic.origin = node.origin
        return route
    }

    /// A mirror as Istio and the Gateway API define it, for every method.
    func mirror(to cluster: UpstreamCluster, share: Double?) -> MirrorRule {
        var mirror = MirrorRule(cluster)
        (mirror.share, mirror.includesWrites, mirror.body) = (share ?? 1, true, site.bodyRule)
        return mirror
    }

    func all(_ kind: KubernetesObject.Kind) -> [KubernetesObject] {
        objects[kind]?.values.sorted { $0.precedes($1) } ?? []
    }

    func object(_ kind: KubernetesObject.Kind, _ qualifiedName: String) -> KubernetesObject? {
        objects[kind]?[qualifiedName]
    }

    func each(_ kind: KubernetesObject.Kind, _ read: (KubernetesObject, PolicyFields) throws -> Void) {
        for object in all(kind) { attempt { try object.spec.fields { try read(object, $0) } } }
    }

    /// Records an error and continues, so that one run reports several.
    func attempt(_ read: () throws -> Void) {
        do { try read() } catch { problems.append("\(error)") }
    }

    func throwProblems() throws {
        if !problems.isEmpty { throw PolicyError(problems: problems.withoutRepeats) }
    }

    func warn(_ node: PolicyNode, _ message: String) { warnings += node.error(message).problems }

    /// Records a problem, and returns a path without a certificate, so that a bad reference acts like a missing file.
    func unusableFile(because problem: String, at node: PolicyNode) -> String {
        missingSecrets += node.error("\(problem), so what needs it is unavailable").problems
        return "/dev/null"
    }

    /// - Parameter warning: must already include its file and line.
    func warn(_ warning: String) { warnings.append(warning) }

    /// The path of one file of a `Secret` or `ConfigMap`.
    func secret(_ name: String, in namespace: String, file: String, at node: PolicyNode) -> String {
        let directory = site.secretsDirectory ?? node.resolve("secrets")
        let path = "\(directory)/\(namespace == site.namespace ? "" : namespace + "/")\(name)/\(file)"
        return require(file: path, at: node)
    }

    /// Records a missing file without failing, because checks often run on machines without the keys.
    func require(file path: String, at node: PolicyNode) -> String {
        if !FileManager.default.isReadableFile(atPath: path) {
            missingSecrets += node.error("\(path) cannot be read, so what needs it is unavailable").problems
        }
        return path
    }
}

extension Array where Element: Hashable {
    var withoutRepeats: Self {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}
