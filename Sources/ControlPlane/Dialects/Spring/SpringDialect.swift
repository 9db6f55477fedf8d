import ApusConfig
import ApusCoordination
import ApusHosting
import ApusJSON
import HTTPTypes
import Hummingbird

/// Spring Cloud Config's server, below `/spring`: its routes begin with any name, and would swallow the other dialects'.
struct SpringDialect: Dialect {
    let manager: ConfigManager

    func addRoutes(to router: Router<ServiceContext>) {
        let routes = router.group("spring").add(middleware: ConfigRefusals())
        routes.get("**") { try read($0, $1) }
        routes.post("**") { request, _ -> Response in throw Problem.notSupported("POST \(request.uri.path)") }
    }

    private func read(_ request: Request, _ context: ServiceContext) throws -> Response {
        let caller = ConfigCaller(request, context, of: manager)
        let parts = context.parameters.getCatchAll().map(String.init)
        let resolves = request.query("resolvePlaceholders") != "false"
        if parts.count <= 2, let last = parts.last, let merged = MergedFile(last) {
            let environment = try SpringEnvironment(
                name: merged.application, profiles: merged.profiles, label: parts.dropLast().first, caller: caller)
            return try render(environment, as: merged.format, resolves: resolves)
        }
        guard parts.count >= 2, parts != ["encrypt", "status"] else {
            throw Problem.notSupported("GET \(request.uri.path)")
        }
        var rest = parts.dropFirst(2)
        let label = request.query("useDefaultLabel") == nil ? rest.popFirst() : nil
        let environment = try SpringEnvironment(name: parts[0], profiles: parts[1], label: label, caller: caller)
        if rest.isEmpty { return .text(try environment.document(), type: "application/json") }

        let text = try environment.file(named: rest.joined(separator: "/")).text
        guard resolves, request.headers[.accept] != "application/octet-stream" else { return .text(text) }
        var placeholders = SpringPlaceholders(try environment.mergedItems().valuesByKey)
        return .text(try placeholders.resolve(text))
    }

    private func render(_ environment: SpringEnvironment, as format: ConfigFormat, resolves: Bool) throws -> Response {
        var items = try environment.mergedItems()
        if resolves {
            var placeholders = SpringPlaceholders(items.valuesByKey)
            for index in items.indices { items[index].value = try placeholders.resolve(items[index].value) }
        }
        let text = format.render(items)
        return format == .json ? .text(text, type: "application/json") : .text(text)
    }
}

/// A name such as `order-service-prod.yml`, which asks for all settings as one file.
private struct MergedFile {
    let application: String
    let profiles: String
    let format: ConfigFormat

    init?(_ name: String) {
        format = ConfigFormat(fileName: name)
        guard format != .text, let dot = name.lastIndex(of: "."), let hyphen = name[..<dot].lastIndex(of: "-") else {
            return nil
        }
        application = String(name[..<hyphen])
        profiles = String(name[hyphen..<dot].dropFirst())
    }
}
