import ApusAuthorization
import ApusMesh
import ApusPrimitives
import Foundation
import TestSupport
import Testing

/// Compares random policies, written as YAML and parsed, with a model that applies Istio's rules to plain strings.
struct AuthorizerModelTests {
    private struct Field {
        let name: String
        let isNegated: Bool
        let values: [String]
    }

    private struct Rule {
        let from: [[Field]]
        let to: [[Field]]
        let when: [Field]
    }

    private struct Policy {
        let namespace: String
        let app: String?
        let action: String
        let rules: [Rule]
    }

    private static let header = "request.headers[x]"
    private static let claim = "request.auth.claims[g]"
    private static let values: [String: [String]] = [
        "principals": ["*", "td/ns/a/sa/x", "td/ns/a/*", "*/sa/y"], "namespaces": ["*", "a", "a*", "*b"],
        "requestPrincipals": ["*", "i/s", "i/*", "*t"], "ipBlocks": ["10.0.0.1", "10.0.0.0/31", "10.0.0.3/30"],
        "hosts": ["*", "H.com", "*.com", "h*"], "methods": ["GET", "POST", "P*"], "ports": ["1", "2"],
        "paths": ["*", "/a", "/a*", "*/b", "/a/{*}", "/{*}/{**}", "/{**}/c"], header: ["*", "v", "v*"],
        claim: ["*", "g", "*h"],
    ]
    private static let ofHTTP = ["requestPrincipals", "hosts", "methods", "paths", header, claim]

    @Test(arguments: Search.randomSeeds(3, of: 500))
    func `the matcher agrees with a naive model`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var outcomes: Set<Bool> = []
        for _ in 0..<40 {
            let policies = (0..<Int.random(in: 1...3, using: &random)).map { _ in Self.policy(&random) }
            let text = policies.enumerated().map { Self.yaml($1, name: "p\($0)") }.joined(separator: "\n---\n")
            let authorizer = Authorizer(try documents(text).map(\.policy), for: .httpbin, trustDomain: "td")
            for _ in 0..<50 {
                let (facts, plain) = Self.request(&random)
                let isAllowed = authorizer.decide(facts).enforced.isAllowed
                try #require(isAllowed == Self.allows(policies, plain), "seed \(seed): \(plain)\n\(text)")
                outcomes.insert(isAllowed)
            }
        }
        #expect(outcomes.count == 2)
    }

    private static func allows(_ policies: [Policy], _ request: [String: [String]]) -> Bool {
        let isTCP = request["paths"] == nil
        func holds(_ field: Field, in policy: Policy) -> Bool {
            if isTCP, ofHTTP.contains(field.name) { return true }
            var given = request[field.name] ?? []
            if given == ["/a/"], (policy.action == "ALLOW") == field.isNegated { given.append("/a") }
            return field.values.contains { value in given.contains { matches(value, $0, field.name) } }
                != field.isNegated
        }
        func anyMatches(_ policy: Policy) -> Bool {
            policy.rules.contains { rule in
                let fields = (rule.from + rule.to).flatMap(\.self) + rule.when
                if isTCP, policy.action == "ALLOW", fields.contains(where: { ofHTTP.contains($0.name) }) {
                    return false
                }
                return [rule.from, rule.to, [rule.when]].allSatisfy {
                    $0.isEmpty || $0.contains { $0.allSatisfy { holds($0, in: policy) } }
                }
            }
        }
        let applying = policies.filter { $0.namespace != "bar" && $0.app != "other" }
        if applying.filter({ $0.action == "DENY" }).contains(where: anyMatches) { return false }
        let allowing = applying.filter { $0.action == "ALLOW" }
        return allowing.isEmpty || allowing.contains(where: anyMatches)
    }

    private static func matches(_ value: String, _ given: String, _ field: String) -> Bool {
        let blocks = ["10.0.0.1": 1...1, "10.0.0.0/31": 0...1, "10.0.0.3/30": 0...3]
        if let block = blocks[value] { return block.contains { "10.0.0.\($0)" == given } }
        if value.contains("{") {
            let pattern = value.replacing("{**}", with: ".*").replacing("{*}", with: "[^/]+")
            return given.range(of: "^\(pattern)$", options: .regularExpression) != nil
        }
        let (value, given) = field == "hosts" ? (value.lowercased(), given.lowercased()) : (value, given)
        if value == "*" { return !given.isEmpty }
        if value.hasPrefix("*") { return given.hasSuffix(value.dropFirst()) }
        return value.hasSuffix("*") ? given.hasPrefix(value.dropLast()) : given == value
    }

    private static func request(_ random: inout SeededRandom) -> (RequestFacts, [String: [String]]) {
        func pick(_ choices: String...) -> String { choices[Int.random(in: choices.indices, using: &random)] }
        let (namespace, address, port) = (
            pick("", "a", "ab", "b"), "10.0.0." + pick("0", "1", "2", "4"), pick("1", "2", "3")
        )
        var plain = ["ipBlocks": [address], "ports": [port]]
        if !namespace.isEmpty {
            (plain["namespaces"], plain["principals"]) = ([namespace], ["td/ns/\(namespace)/sa/\(pick("x", "y"))"])
        }
        var request = MeshRequest(principal: plain["principals"]?[0], sourceAddress: address, port: Int(port) ?? 0)
        guard pick("tcp", "http", "http", "http") == "http" else { return (RequestFacts(request, path: nil), plain) }
        let (host, method) = (pick("h.com", "H.COM", "x.com", "h.org"), pick("GET", "POST", "PUT"))
        let (path, value) = (pick("/", "/a", "/ab", "/a/", "/a/b", "/a/b/c", "/c"), pick("absent", "", "v", "vw"))
        request.http = .init(host: host, method: method, path: path) { $0 == "x" && value != "absent" ? value : nil }
        (plain["hosts"], plain["methods"], plain["paths"]) = ([host], [method], [path])
        plain[header] = value == "absent" ? [] : [value]
        var admission = MeshVerdict.Admission()
        let (subject, groups) = (pick("", "s", "t"), [pick("g", "gh", "x"), pick("x", "h")])
        if !subject.isEmpty {
            admission.claims = TokenClaims([
                "iss": .text("i"), "sub": .text(subject), "g": .list(groups.map { .text($0) }),
            ])
            (plain["requestPrincipals"], plain[claim]) = (["i/\(subject)"], groups)
        }
        return (RequestFacts(request, path: RequestPath(path + "?q"), admission: admission), plain)
    }

    private static func policy(_ random: inout SeededRandom) -> Policy {
        func count(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
        func some(_ choices: [String], _ range: ClosedRange<Int>) -> [String] {
            let number = count(range)
            return Array(choices.shuffled(using: &random).prefix(number))
        }
        func fields(_ names: [String], _ range: ClosedRange<Int>) -> [Field] {
            some(names, range).map {
                Field(name: $0, isNegated: count(0...2) == 0, values: some(values[$0] ?? [], 1...2))
            }
        }
        let action = some(["ALLOW", "ALLOW", "DENY", "AUDIT"], 1...1)[0]
        let rules = (0..<count((action == "DENY" ? 1 : 0)...3)).map { _ in
            Rule(
                from: (0..<count(0...2)).map { _ in
                    fields(["principals", "namespaces", "requestPrincipals", "ipBlocks"], 1...2)
                },
                to: (0..<count(0...2)).map { _ in fields(["hosts", "methods", "ports", "paths"], 1...2) },
                when: fields([header, claim], 0...1))
        }
        return Policy(
            namespace: some(["foo", "foo", "istio-system", "bar"], 1...1)[0],
            app: some(["httpbin", "httpbin", "other"], 0...1).first, action: action, rules: rules)
    }

    private static func yaml(_ policy: Policy, name: String) -> String {
        func part(_ key: String, _ items: [String]) -> [String] {
            items.isEmpty ? [] : ["\(key): [\(items.joined(separator: ", "))]"]
        }
        func mapping(_ key: String, _ fields: [Field]) -> String {
            let members = fields.map { field in
                let negated = "not" + field.name.prefix(1).uppercased() + String(field.name.dropFirst())
                return "\(field.isNegated ? negated : field.name): \(field.values)"
            }
            return "{\(key): {\(members.joined(separator: ", "))}}"
        }
        let rules = policy.rules.map { rule in
            let when = rule.when.map { "{key: '\($0.name)', \($0.isNegated ? "notValues" : "values"): \($0.values)}" }
            let from = part("from", rule.from.map { mapping("source", $0) })
            let to = part("to", rule.to.map { mapping("operation", $0) })
            return "{\((from + to + part("when", when)).joined(separator: ", "))}"
        }
        let selector = policy.app.map { ["selector: {matchLabels: {app: \($0)}}"] } ?? []
        let spec = (selector + ["action: \(policy.action)"] + part("rules", rules)).joined(separator: ", ")
        return object("AuthorizationPolicy \(policy.namespace)/\(name)", "{\(spec)}")
    }
}
