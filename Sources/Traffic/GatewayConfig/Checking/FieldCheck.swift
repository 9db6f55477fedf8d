import ApusDocuments
import ApusGateway
import ApusPatterns
import ApusPrimitives
import ApusTraffic

/// Warns of values that are valid, but that do not mean what they appear to. It runs on files that were read without
/// an error.
struct FieldCheck {
    private static let nginxVariables: Set<String> = [
        "$args", "$document_uri", "$host", "$http_host", "$is_args", "$query_string", "$request_uri", "$scheme",
        "$server_name", "$uri",
    ]

    let draft: PolicyDraft

    func check(settings document: PolicyNode) {
        for node in document.nodes(at: "hide") { check(path: node) }
        let services = document.nodes(at: "services").flatMap { (try? $0.entries()) ?? [] }.flatMap { service in
            ((try? service.node.list()) ?? []) + service.node.nodes(at: "endpoints")
        }
        let addresses =
            ["listen", "admin", "bind"].flatMap { document.nodes(at: $0) } + services
            + document.nodes(at: "routes", "to") + document.nodes(at: "routes", "split", "to")
        let tcp = ["listen", "to"].flatMap { document.nodes(at: "tcp", $0) } + document.nodes(at: "tcp", "split", "to")
        for node in addresses + tcp { check(address: node.nodes(at: "address").first ?? node) }
        for route in document.nodes(at: "routes") { check(route: route) }
        guard draft.all(.gateway).isEmpty, draft.all(.istioGateway).isEmpty else {
            for (port, node) in document.nodes(at: "ports").flatMap({ (try? $0.entries()) ?? [] })
            where !draft.listeners.contains(where: { $0.socket.name == port }) {
                draft.warn(node, "has no effect: no Gateway has this port")
            }
            return
        }
        for node in document.nodes(at: "bind") + document.nodes(at: "ports") {
            draft.warn(node, "has no effect without a Gateway; write the address in 'listen'")
        }
    }

    private func check(route: PolicyNode) {
        for node in route.nodes(at: "path") + route.nodes(at: "exact") { check(path: node) }
        for node in route.nodes(at: "regex") { check(pathRegex: node) }
        for node in route.nodes(at: "host") where (try? node.string()) == "_" {
            draft.warn(node, "matches only a host named _; leave 'host' out to match all hosts")
        }
        for (name, node) in route.nodes(at: "headers").flatMap({ (try? $0.entries()) ?? [] })
        where name.contains(where: { $0 == ":" || $0 == " " }) {
            draft.warn(node, "never matches: no header has this name")
        }
        let path = (try? route.nodes(at: "regex").first?.regex()).map(TextMatch.regex) ?? .any
        for node in route.nodes(at: "rewrite") + route.nodes(at: "redirect", "path") {
            check(replacement: node, groupsOf: path, advice: "'$1' stands for the first group of the route's 'regex'")
        }
        guard !(route.nodes(at: "redirect") + route.nodes(at: "respond")).isEmpty else { return }
        for node in ["rewrite", "requestHeaders", "timeout", "attempts"].flatMap({ route.nodes(at: $0) }) {
            draft.warn(node, "has no effect on a route that does not forward")
        }
        for node in route.nodes(at: "respond", "status")
        where (try? node.redirectStatus()) != nil && route.nodes(at: "responseHeaders").isEmpty {
            draft.warn(node, "the response has no Location; use 'redirect'")
        }
    }

    private func check(address node: PolicyNode) {
        guard let text = try? node.string() else { return }
        let authority = text.split(separator: "/").last ?? ""
        let host = String(HostPort.split(authority).host)
        guard host.contains("."), host.allSatisfy({ $0.isNumber || $0 == "." }), IPAddress(host) == nil else { return }
        draft.warn(node, "\(host) is not a valid IP address")
    }

    func check(path node: PolicyNode) {
        guard let path = try? node.string(), !path.isEmpty else { return }
        if !path.hasPrefix("/") {
            draft.warn(node, "never matches: a path starts with a slash")
        } else if path.contains(where: "*^|\\[{".contains) || path.hasSuffix("$") || path.contains(".+")
            || path.contains("/:") || path.contains("(?")
        {
            draft.warn(node, "is compared literally; wildcards and parameters need a regular expression")
        } else if path.contains(where: "?#".contains) {
            draft.warn(node, "never matches: the query and the fragment are not part of the path")
        } else if path.split(separator: "/").dropLast(path.hasSuffix(".") ? 1 : 0).contains(where: {
            $0 == "." || $0 == ".."
        }) {
            draft.warn(node, "never matches: no routed path has a dot segment")
        }
    }

    func check(pathRegex node: PolicyNode) {
        guard let regex = try? node.regex() else { return }
        let (pattern, start) = (regex.pattern, TextMatch.regex(regex).literalPrefix)
        if !start.isEmpty, !start.hasPrefix("/") {
            draft.warn(node, "never matches: it must match the whole path, which starts with a slash")
        } else if pattern.hasSuffix("/*") {
            draft.warn(node, "'/*' repeats the slash; write '/.*' for everything below it")
        } else if pattern.hasPrefix("^"), let last = pattern.last, last == "/" || last.isLetter || last.isNumber {
            draft.warn(node, "must match the whole path; end it with '.*' for a prefix, or with '$'")
        } else if pattern.contains("\\?") {
            draft.warn(node, "the query is not part of the path, so '\\?' does not match it")
        }
    }

    /// Checks the new path of a rewrite or a redirect.
    ///
    /// - Parameters:
    ///   - path: the regular expression whose groups `$1` stands for, if there is one.
    ///   - usesBackslashes: whether `\1` stands for a group.
    ///   - advice: how this format refers to groups.
    func check(
        replacement node: PolicyNode, groupsOf path: TextMatch = .any, usesBackslashes: Bool = false, advice: String
    ) {
        guard let text = try? node.string() else { return }
        let references = RewriteTemplate(text, path: path).literals.filter {
            Self.nginxVariables.contains($0) || $0.hasPrefix("${") || $0.dropFirst().first?.isNumber == true
        }
        let other = text.matches(of: /\\\d|\$?\{[\w.]+\}/).map { String($0.output) }
            .first { !$0.hasPrefix("$") && !(usesBackslashes && $0.hasPrefix("\\")) }
        if let literal = references.first ?? other {
            draft.warn(node, "'\(literal)' is sent literally; \(advice)")
        } else if text.hasPrefix("http://") || text.hasPrefix("https://") {
            draft.warn(node, "is used as a path; the scheme and the host have fields of their own")
        }
    }
}
