import ApusAuthorization
import ApusMesh
import Foundation
import TestSupport
import Testing

/// Runs the cases in Examples.txt, whose header explains the format.
struct DocumentedExampleTests {
    private let issuer = TestIssuer()

    @Test func `the examples of Istio's documentation have the outcomes that it gives`() async throws {
        let file = ForeignProgram.tests.appending(path: "Traffic/MeshTests/Examples.txt")
        var (policies, place, count) = ([(title: String, text: String)](), [String](), 0)
        var running: RunningGuard?
        for (index, line) in try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n").enumerated() {
            let words = line.split(separator: " ").map(String.init)
            guard let first = words.first, first != ";" else { continue }
            if let status = Int(first) {
                if running == nil { running = try await start(policies.map(\.text), at: place) }
                #expect(try await running?.status(request(words.dropFirst())) == status, "line \(index + 1): \(line)")
                count += 1
                continue
            }
            running = nil
            switch first {
            case "#": (policies, place) = ([], ["foo/httpbin"])
            case "at": place = Array(words.dropFirst())
            default:
                let title = "\(first) \(words[1])"
                let spec = words.dropFirst(2).joined(separator: " ").replacing("KEYS", with: "'\(try issuer.keys)'")
                policies = policies.filter { $0.title != title } + [(title, object(title, spec))]
            }
        }
        #expect(count > 200)
    }

    private func start(_ policies: [String], at place: [String]) async throws -> RunningGuard {
        let (names, labels) = (place[0].split(separator: "/").map(String.init), Self.fields(place.dropFirst()))
        // As `apus mesh apply` stores them.
        let texts = try (policies + [object("AuthorizationPolicy elsewhere/p", "{}")]).map { try documents($0)[0].text }
        let running = try await RunningGuard.loaded(
            texts, workload: MeshWorkload(name: names[1], namespace: names[0], labels: labels),
            trustedProxies: labels["proxies"].flatMap { Int($0) } ?? 0)
        if let domain = labels["domain"] {
            running.policy.note(identity: "spiffe://\(domain)/ns/a/sa/b", expires: .now)
        }
        return running
    }

    private func request(_ words: ArraySlice<String>) throws -> MeshRequest {
        let fields = Self.fields(words)
        var headers: [String: String] = [:]
        for (name, value) in fields where name.hasPrefix("h.") { headers[String(name.dropFirst(2))] = value }
        headers["authorization"] = try (fields["token"].map(issuer.token) ?? fields["bearer"]).map { "Bearer \($0)" }
        var request = MeshRequest.get(
            fields["path"] ?? "/", from: fields["from"] == "clear" ? nil : fields["from"] ?? "foo/sleep",
            at: fields["ip"] ?? "10.0.0.1", port: fields["port"].flatMap { Int($0) } ?? 80, headers: headers)
        if let principal = fields["principal"] { request.principal = principal }
        if let address = fields["to"] { request.destinationAddress = address }
        if let method = fields["method"] { request.http?.method = method }
        if let host = fields["host"] { request.http?.host = host }
        if fields["tcp"] != nil { request.http = nil }
        return request
    }

    private static func fields(_ words: ArraySlice<String>) -> [String: String] {
        Dictionary(
            uniqueKeysWithValues: words.map { word in
                let name = word.prefix { $0 != "=" }
                return (String(name), String(word.dropFirst(name.count + 1)))
            })
    }
}
