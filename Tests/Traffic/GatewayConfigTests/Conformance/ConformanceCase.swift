import ApusGateway
import NIOHTTP1
import TestSupport
import Testing

/// Manifests, requests, and their outcomes. The `Gateway` `g` has the port 80 unless the manifests replace it.
struct ConformanceCase: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let documents: [String]
    /// A request is `[listener>][METHOD ]url[ header:value]…`. An outcome is the status, or the backend and the request
    /// that it saw, followed by the relevant response headers. A one-word outcome is compared with the first word only.
    let outcomes: KeyValuePairs<String, String>

    init(_ name: String, _ documents: String..., outcomes: KeyValuePairs<String, String>) {
        (testDescription, self.documents, self.outcomes) = (name, documents, outcomes)
    }

    /// A backend that responds with its name, the target, the headers that begin with `e-`, and a rewritten host.
    static func echo(_ name: String) async throws -> Backend {
        try await Backend(name, headers: [("r-old", "1")]) { seen in
            let headers = seen.head.headers.filter { $0.name.hasPrefix("e-") || $0.value == "inner" }
            return (
                200, ([name, seen.head.uri] + headers.map { "\($0.name)=\($0.value)" }.sorted()).joined(separator: " ")
            )
        }
    }

    func run(with more: String = "{}") async throws {
        var backends: [Backend] = []
        for name in ["a", "b", "c", "a.team", "b.team"] { backends.append(try await Self.echo(name)) }
        let all = [more, gateway("{name: web, port: 80, protocol: HTTP}")] + documents
        try await serve(all.joined(separator: "\n---\n"), backends: backends) { gateway async throws in
            for (request, expected) in outcomes {
                let words = try await gateway.outcome(of: request)
                #expect((expected.contains(" ") ? words.joined(separator: " ") : words[0]) == expected, "\(request)")
            }
        }
        withExtendedLifetime(backends) {}
    }
}

extension Gateway {
    fileprivate func outcome(of request: String) async throws -> [String] {
        let parts = request.split(separator: ">").map(String.init)
        var words = parts[parts.count - 1].split(separator: " ").map(String.init)
        let method = words[0].allSatisfy(\.isUppercase) ? words.removeFirst() : "GET"
        let headers = (["accept:*/*"] + words.dropFirst()).joined(separator: "\r\n")
        let response = try await ask(words[0], headers, method: method, on: parts.count == 2 ? parts[0] : "80")
        let shown = response.headers.map { "\($0.name.lowercased())=\($0.value)" }.filter { header in
            ["location", "r-", "access-control-"].contains { header.hasPrefix($0) } && header != "r-old=1"
        }
        let isEcho = response.status == 200 && !response.body.isEmpty
        return (isEcho ? response.bodyText.split(separator: " ").map(String.init) : ["\(response.status)"])
            + shown.sorted()
            + (isEcho && response.header("r-old") == nil ? ["-r-old"] : [])
    }
}

func gateway(_ listeners: String..., name: String = "g", with more: String = "") -> String {
    object("Gateway", name, "listeners: [\(listeners.joined(separator: ", "))]\n\(more)")
}

/// - Parameter rules: the rules, each in YAML flow style without its braces.
func route(
    _ rules: String..., kind: String = "HTTPRoute", name: String = "it",
    on parents: String = "{name: g, namespace: default}",
    hosts: String = ""
) -> String {
    object(
        kind, name, "parentRefs: [\(parents)]\nhostnames: [\(hosts)]\nrules:\n" + rules.map { "- {\($0)}\n" }.joined())
}

/// A rule with one backend.
func to(_ backend: String, if matches: String = "", filters: String = "") -> String {
    "matches: [\(matches)], filters: [\(filters)], backendRefs: [{name: \(backend)}]"
}

/// - Parameter name: the name of the filter's field, such as `requestRedirect`.
func filter(_ name: String, _ settings: String) -> String {
    let type = ["urlRewrite": "URLRewrite", "cors": "CORS"][name] ?? name.prefix(1).uppercased() + name.dropFirst()
    return "{type: \(type), \(name): {\(settings)}}"
}

func service(_ name: String, ports: String, with more: String = "") -> String {
    object("Service", name, "ports: [\(ports)]\n\(more)").replacing("gateway.networking.k8s.io/", with: "")
}
