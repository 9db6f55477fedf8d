import ApusAuthorization
import ApusDocuments
import Foundation
import TestSupport
import Testing

@testable import ApusMesh

struct MeshDocumentTests {
    private static func rule(_ text: String) -> String { object("AuthorizationPolicy foo/p", "{rules: [\(text)]}") }
    private static func token(_ text: String) -> String {
        object("RequestAuthentication foo/p", "{jwtRules: [{\(text)}]}")
    }
    private static func peer(_ spec: String) -> String { object("PeerAuthentication foo/p", spec) }

    private func problems(_ text: String) -> String {
        #expect(throws: PolicyError.self) { try documents(text) }?.description ?? ""
    }

    @Test func `the manual lists every unsupported field with its reason, and the reader rejects each by name`() throws
    {
        let samples: [UnsupportedField: String] = [
            .requestBody:
                "apiVersion: install.istio.io/v1alpha1\nkind: IstioOperator\n\nspec: {meshConfig: {extensionProviders: "
                + "[{name: a, envoyExtAuthzGrpc: {service: a, port: 1, includeRequestBodyInCheck: {maxRequestBytes: 1}}}]}}",
            .targetRef: object("RequestAuthentication foo/p", "{targetRef: {kind: Gateway, name: a}}"),
            .targetRefs: object("AuthorizationPolicy foo/p", "{targetRefs: [{kind: Service, group: '', name: a}]}"),
            .serverName: Self.rule("{when: [{key: connection.sni, values: [a]}]}"),
            .envoyFilters: Self.rule(
                "{when: [{key: 'experimental.envoy.filters.network.mysql_proxy[a]', values: [a]}]}"),
            .rootSelector: object("PeerAuthentication istio-system/p", "{selector: {matchLabels: {app: a}}}"),
            .sharedSecret: Self.token(#"issuer: i, jwks: '{"keys":[{"kty":"oct","k":"YQ"}]}'"#),
            .emailIssuer: Self.token("issuer: a@example.org"),
        ]
        for field in UnsupportedField.allCases {
            let problem = problems(try #require(samples[field]))
            #expect(
                problem.hasPrefix("p.yaml:4: spec")
                    && problem.hasSuffix("\(field.rawValue) is not supported: \(field.reason)"))
        }
        let page = try String(
            contentsOf: ForeignProgram.tests.appending(path: "../docs/guides/traffic/mesh.md"), encoding: .utf8)
        let section = page.components(separatedBy: "## Fields that are refused\n").dropFirst().joined()
        let rows = section.components(separatedBy: "\n#")[0].split(separator: "\n").filter { $0.hasPrefix("|") }
        #expect(
            rows.dropFirst(2).map { String($0.replacing("`", with: "")) }
                == UnsupportedField.allCases.map { "| \($0.rawValue) | \($0.reason) |" })
    }

    @Test(arguments: [
        (rule("{form: []}"), "spec.rules[0].form: unknown or unsupported field"),
        (rule("{from: }"), "spec.rules[0].from: has no value"),
        (rule("{from: []}"), "is empty"),
        (rule("{from: [{source: {}}]}"), "has no values"),
        (rule("{from: [{source: {principals: []}}]}"), "has no values"),
        (rule("{from: [{principals: [a]}]}"), "supported: source"),
        (rule("{from: [{source: {hosts: [a]}}]}"), "source.hosts: unknown"),
        (rule("{from: [{source: {principals: ['spiffe://a/b']}}]}"), "without spiffe://"),
        (rule("{from: [{source: {principals: ['']}}]}"), "an empty value"),
        (rule("{from: [{source: {namespaces: ['a*b']}}]}"), "start or the end"),
        (rule("{from: [{source: {serviceAccounts: ['a/*']}}]}"), "without *"),
        (rule("{from: [{source: {serviceAccounts: [a], namespaces: [b]}}]}"), "cannot be combined"),
        (rule("{from: [{source: {ipBlocks: [10.0.0.256]}}]}"), "expected an IP address"),
        (rule("{from: [{source: {ipBlocks: [10.0.0.0/33]}}]}"), "expected an IP address"),
        (rule("{from: [{source: {ipBlocks: ['1::2::3']}}]}"), "expected an IP address"),
        (rule("{from: [{source: {ipBlocks: ['/']}}]}"), "expected an IP address"),
        (rule("{to: [{operation: {ports: ['8*']}}]}"), "expected a port"),
        (rule("{to: [{operation: {paths: ['/*/baz/{*}']}}]}"), "whole segment"),
        (rule("{to: [{operation: {paths: ['/**/baz/{*}']}}]}"), "whole segment"),
        (rule("{to: [{operation: {paths: ['/{**}/foo/{*}']}}]}"), "last operator"),
        (rule("{to: [{operation: {paths: ['/foo/{*}.txt']}}]}"), "whole segment"),
        (rule("{when: [{key: source.ip}]}"), "needs values or notValues"),
        (rule("{when: [{key: source.namespaces, values: [a]}]}"), "unknown key"),
        (rule("{when: [{key: 'request.headers[]', values: [a]}]}"), "unknown key"),
        (object("AuthorizationPolicy foo/p", "{action: deny}"), "expected ALLOW or DENY or AUDIT"),
        (object("AuthorizationPolicy foo/p", "{action: DENY}"), "denies nothing"),
        (object("AuthorizationPolicy foo/p", "{provider: {name: a}}"), "needs 'action: CUSTOM'"),
        (object("AuthorizationPolicy foo/p", "{action: CUSTOM, rules: [{}]}"), "'provider' is missing"),
        (
            object(
                "AuthorizationPolicy foo/p", "{action: CUSTOM, rules: [{from: [{source: {requestPrincipals: [a]}}]}]}"),
            "before tokens are verified"
        ),
        (object("AuthorizationPolicy foo/p", "{selector: {app: a}}"), "supported: matchLabels"),
        (object("AuthorizationPolicy foo/p", "{selector: {matchLabels: {app: '*'}}}"), "no *"),
        (object("AuthorizationPolicy foo/p", "{selector: {matchLabels: {app: ｃａｒｔ}}}"), "only ASCII"),
        (rule("{to: [{operation: {methods: ['GET, POST']}}]}"), "could never match"),
        (peer("{mtls: {mode: strict}}"), "expected STRICT or"),
        (peer("{portLevelMtls: {80: {mode: STRICT}}}"), "needs a selector"),
        (peer("{selector: {matchLabels: {a: b}}, portLevelMtls: {0: {}}}"), "from 1 to 65535"),
        (token("issuer: i, jwksUri: 'file:///keys'"), "an http or https URL"),
        (token("issuer: i, jwksUri: 'http://a', jwks: '{}'"), "cannot be combined"),
        (token("issuer: i, jwks: nothing"), "JSON Web Key Set"),
        (token("audiences: [a]"), "'issuer' is missing"),
        (token("issuer: i, outputPayloadToHeader: Content-Length"), "belongs to HTTP"),
        (token("issuer: i, outputClaimToHeaders: [{header: a, claim: b}, {header: A, claim: c}]"), "twice"),
    ])
    func `an invalid policy is rejected with its file, its line and its field`(text: String, expected: String) {
        let problem = problems(text)
        #expect(problem.hasPrefix("p.yaml:4: spec") && problem.contains(expected), "\(problem)")
    }

    @Test(arguments: [
        ("/v1", "/v2", "p.yaml:1: apiVersion"), ("kind: Authorization", "kind: Authorisation", "p.yaml:2: kind"),
        ("namespace", "namspace", "p.yaml:3: metadata.namspace"), ("name: p", "name: a/b", "p.yaml:3: metadata.name"),
        ("spec", "specs", "p.yaml:4: specs"), ("security.istio.io", "networking.istio.io", "p.yaml:1: apiVersion"),
    ])
    func `a typo outside the spec is not mistaken for another kind of object`(old: String, new: String, start: String) {
        #expect(problems(Self.rule("{}").replacing(old, with: new)).hasPrefix(start))
    }

    @Test func `each invalid policy of a file is reported, as are a duplicate and an empty file`() {
        let text = [Self.rule("{a: b}"), Self.peer("{}"), Self.peer("{}")].joined(separator: "\n---\n")
        let lines = problems(text).split(separator: "\n")
        #expect(lines.count == 2 && lines[1].hasPrefix("p.yaml:11: PeerAuthentication foo/p is also in p.yaml:6"))
        #expect(problems("# nothing\n") == "p.yaml: there is no policy in it; remove it")
    }

    @Test(arguments: [
        (rule("{to: [{operation: {paths: ['/a/*/b']}}]}"), "stands for itself"),
        (rule("{to: [{operation: {paths: [admin]}}]}"), "never matches"),
        (rule("{to: [{operation: {methods: [get]}}]}"), "never matches"),
        (rule("{to: [{operation: {methods: [GET], paths: []}}]}"), "restricts nothing"),
        (token("issuer: issuer-foo"), "its tokens get 401"),
    ])
    func `a valid but probably unintended value gets a warning`(text: String, expected: String) throws {
        let warnings = try documents(text)[0].warnings
        #expect(warnings.count == 1 && warnings[0].hasPrefix("p.yaml:4: ") && warnings[0].contains(expected))
    }

    @Test func `a list from kubectl is read in the order of its age, and other objects are skipped`() throws {
        func item(_ name: String, _ year: Int) -> String {
            """
            {"apiVersion": "security.istio.io/v1beta1", "kind": "PeerAuthentication", "status": {},
             "metadata": {"name": "\(name)", "uid": "1", "creationTimestamp": "\(year)-01-01T00:00:00Z"}, "spec": {}}
            """
        }
        let service = #"{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}}"#
        let list =
            #"{"apiVersion": "v1", "kind": "List", "items": [\#(item("a", 2025)), \#(item("b", 2024)), \#(service)]}"#
        let read = try MeshDocument.read([PolicyText(name: "all.json", text: list)], namespace: "shop")
        #expect(read.documents.map(\.policy.title) == ["PeerAuthentication shop/b", "PeerAuthentication shop/a"])
        #expect(read.skipped == ["all.json:3: skipped Service: not a security policy"])
    }

    @Test func `the output of Helm is read without the objects of other products, and with anchors`() throws {
        let text = """
            {apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor}
            ---
            ---
            {apiVersion: policy.linkerd.io/v1alpha1, kind: AuthorizationPolicy}
            ---
            x-strict: &strict {mtls: {mode: STRICT}}
            apiVersion: security.istio.io/v1
            kind: PeerAuthentication
            metadata: {name: p}
            spec: {<<: *strict}
            """
        let read = try MeshDocument.read([
            PolicyText(name: "a.yaml", text: text), PolicyText(name: "off.yaml", text: "---\n# Source: off.yaml\n"),
        ])
        #expect(read.skipped.count == 2 && read.documents.map { $0.text.contains("STRICT") } == [true])
        #expect(problems(Self.rule("{}").replacing("istio.io", with: "isito.io")).hasPrefix("p.yaml:1: apiVersion"))
    }

    @Test func `a pasted no-break space is rejected, unless it is quoted as in a stored policy`() throws {
        func text(_ value: String) -> String { Self.rule("{when: [{key: 'request.headers[a]', values: [\(value)]}]}") }
        #expect(problems(text("admin\u{A0}")).contains("the no-break space"))
        let quoted = try documents(text("'admin\u{A0}'"))[0]
        #expect(try documents(quoted.text)[0].policy == quoted.policy)
    }

    @Test func `the stored text reads as the same policy, whatever its values`() throws {
        let values = #"["null", "~", "a: b", "x #y", "\"\\", "é😀\t\n", "- a", "007", "{}"]"#
        let text = object(
            "AuthorizationPolicy foo/1", "{rules: [{}, {when: [{key: 'request.headers[a]', values: \(values)}]}]}",
            isDryRun: true)
        let first = try documents(text)[0]
        let second = try documents(first.text)[0]
        #expect(second.policy == first.policy && second.text == first.text)
    }

    @Test func `the policies of the manual are valid`() throws {
        let blocks = try PageSamples.blocks(of: "docs/guides/traffic/mesh-policy.md", from: "```yaml", to: "```")
        #expect(try !blocks.isEmpty && blocks.flatMap { try documents($0).flatMap(\.warnings) } == [])
    }
}
