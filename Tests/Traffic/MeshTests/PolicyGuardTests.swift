import ApusAuthorization
import ApusCoordination
import ApusDocuments
import ApusEtcd
import ApusIdentity
import ApusKV
import ApusPrimitives
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import ApusMesh

struct PolicyGuardTests {
    private let onlySleep = object(
        "AuthorizationPolicy foo/p", "{rules: [{from: [{source: {serviceAccounts: [sleep]}}]}]}")
    private let denyAdmin = object(
        "AuthorizationPolicy foo/no-admin",
        "{action: DENY, rules: [{to: [{operation: {ports: ['1']}}]}, {to: [{operation: {paths: [/admin]}}]}]}")
    private let stranger = MeshRequest.get(from: "bar/stranger")

    @Test func `the log names the rule that denied, or the policies that were tried`() async throws {
        let running = try await RunningGuard.loaded([onlySleep, denyAdmin])
        let rule = "AuthorizationPolicy foo/no-admin rules[1]"
        #expect(
            running.policy.check(.get("/admin?secret"))
                == .deny(.init(status: 403, rule: rule, message: "RBAC: access denied by \(rule)")))
        #expect(await running.status(stranger) == 403)
        #expect(await running.admission(.get("/admin/../a?b"))?.path == "/a?b")
        #expect(
            running.lines.suffix(2) == [
                "request denied: \(rule) caller=spiffe://cluster.local/ns/foo/sa/sleep port=80 request=GET /admin "
                    + "rule=\(rule) source=10.0.0.1 status=403 workload=foo/httpbin",
                "request denied: no rule of AuthorizationPolicy foo/p caller=spiffe://cluster.local/ns/bar/sa/stranger "
                    + "port=80 request=GET / rule=no rule of AuthorizationPolicy foo/p source=10.0.0.1 status=403 "
                    + "workload=foo/httpbin",
            ])
    }

    @Test func `a flood of denials fills no log and hides no other caller`() async throws {
        let time = ManualTime()
        let running = try await RunningGuard.loaded([onlySleep], time: time.source)
        func denials() -> Int { running.lines.count { $0.hasPrefix("request denied") } }
        for _ in 0..<500 { _ = running.policy.check(stranger) }
        #expect(denials() == DecisionLog.maxLinesOfCaller)
        for index in 0..<500 { _ = running.policy.check(.get(from: "bar/s\(index)")) }
        #expect(denials() == DecisionLog.maxLines)
        time.advance(by: DecisionLog.window)
        _ = running.policy.check(.get("/" + String(repeating: "x", count: 9000), from: "bar/late"))
        #expect(running.lines.last?.contains("lines_omitted=320") == true && running.lines.last?.count ?? 0 < 600)
    }

    @Test func `a dry run and an audit only write to the log`() async throws {
        let headers = "rules: [{to: [{operation: {paths: [/headers]}}]}]"
        let running = try await RunningGuard.loaded([
            onlySleep, object("AuthorizationPolicy foo/try", "{action: DENY, \(headers)}", isDryRun: true),
            object("AuthorizationPolicy foo/open", "{rules: [{}]}", isDryRun: true),
            object("AuthorizationPolicy foo/audit", "{action: AUDIT, \(headers)}"),
        ])
        #expect(
            await [running.status(.get("/headers")), running.status(.get()), running.status(stranger)] == [
                200, 200, 403,
            ])
        #expect(
            running.lines.dropFirst().map { $0.components(separatedBy: " caller=")[0] } == [
                "request audited: AuthorizationPolicy foo/audit rules[0]",
                "dry run: the request would be denied: AuthorizationPolicy foo/try rules[0]",
                "dry run: the request would be allowed: AuthorizationPolicy foo/open rules[0]",
                "request denied: no rule of AuthorizationPolicy foo/p",
            ])
    }

    @Test func `files are read again, and a wrong, empty or missing one leaves the last good policy`() async throws {
        let (folder, time) = (try TemporaryDirectory(), ManualTime())
        let file = folder.file("p.yaml")
        try onlySleep.write(toFile: file, atomically: true, encoding: .utf8)
        let running = RunningGuard(.files([file]), time: time.source)
        try await running.policy.waitUntilLoaded()
        func change(to text: String?, until line: String) async throws {
            try FileManager.default.removeItem(atPath: file)
            try text?.write(toFile: file, atomically: true, encoding: .utf8)
            try await eventually {
                time.advance(by: PolicyFileFollower.pollInterval)
                return running.lines.contains { $0.contains(line) }
            }
        }
        try await change(
            to: onlySleep.replacing("from", with: "form"), until: "stay in force: \(file):4: spec.rules[0].form")
        try await change(to: "", until: "there is no policy in it")
        try await change(to: nil, until: "cannot be read")
        #expect(await [running.status(.get()), running.status(stranger)] == [200, 403])
        try "".write(toFile: file, atomically: true, encoding: .utf8)
        try await change(to: denyAdmin, until: "loaded policies=AuthorizationPolicy foo/no-admin")
        #expect(await running.status(stranger) == 200)
    }

    @Test func `invalid files fail the start, and nothing is allowed`() async throws {
        let running = RunningGuard(.files([try TemporaryDirectory().file("none.yaml")]))
        await #expect(throws: PolicyError.self) { try await running.policy.waitUntilLoaded() }
        #expect(await running.status(.get()) == 403 && !running.policy.acceptsClear(port: 80))
    }

    @Test func `an invalid stored policy leaves the last good one, and a starting workload denies everything`()
        async throws
    {
        let store = try await EmbeddedStore.ofNewMesh()
        let stored = StoredPolicies(store: store)
        try await stored.apply(documents(onlySleep))
        let old = RunningGuard(.store(store))
        try await old.policy.waitUntilLoaded()
        let key = "apus/mesh/policies/v1/foo/AuthorizationPolicy/p"
        try await store.put(Bytes(key), Bytes(onlySleep.replacing("rules", with: "rule")))
        try await old.waitForLine("stay in force: \(key):4: spec.rule")
        let (new, elsewhere) = (RunningGuard(.store(store)), RunningGuard(.store(store), workload: .init(name: "a")))
        try await new.waitForLine("every request is rejected")
        try await elsewhere.policy.waitUntilLoaded()
        #expect(await [old.status(.get()), old.status(stranger), new.status(.get())] == [200, 403, 403])
        #expect(try await stored.list().problems.first?.contains("apus ctl del \(key)") == true)
        #expect(try await stored.apply(documents(onlySleep)) == [.configured])
        try await new.policy.waitUntilLoaded()
        try await stored.delete([(.authorization, "foo", "p")])
        try await eventually { await [old.status(stranger), new.status(stranger)] == [200, 200] }
    }

    @Test func `policies change at one revision, or not at all`() async throws {
        let store = EmbeddedStore()
        let stored = StoredPolicies(store: store)
        let many = try (0...StoredPolicies.maxChanges).flatMap {
            try documents(object("AuthorizationPolicy a/p\($0)", "{}"))
        }
        await #expect(throws: PolicyError.self) { try await stored.apply(many) }
        #expect(try await stored.apply(Array(many.dropFirst())).allSatisfy { $0 == .created })
        #expect(Set(try await store.list(prefix: MeshKeys.policies + "a/").kvs.map(\.modRevision)).count == 1)
        await #expect(throws: PolicyError.self) {
            try await stored.delete([(.authorization, "a", "p1"), (.authorization, "a", "p0")])
        }
        #expect(try await stored.apply(Array(many.prefix(2))) == [.created, .unchanged])
    }

    @Test func `in a new mesh, and after a loss of data, a workload rejects everything until the mode is set`()
        async throws
    {
        let keys = try TemporaryDirectory()
        let first = EmbeddedStore()
        try await TrustDomain(store: first).create(folder: keys.path)
        let early = RunningGuard(.store(first))
        try await early.waitForLine("`apus mesh strict`")
        #expect(await early.status(.get(from: nil)) == 403)
        #expect(!early.policy.acceptsClear(port: 80))
        let permissive = try await StoredPolicies(store: first).list().setting(
            strict: false, in: MeshWorkload.rootNamespace)
        try await StoredPolicies(store: first).apply([permissive.document])
        try await early.policy.waitUntilLoaded()
        #expect(await early.status(.get(from: nil)) == 200)

        let emptied = EmbeddedStore()
        let stored = StoredPolicies(store: emptied)
        try await TrustDomain(store: emptied).create(folder: keys.path)
        try await stored.apply(documents(denyAdmin))
        let late = RunningGuard(.store(emptied))
        try await late.waitForLine("`apus mesh strict`")
        #expect(await late.status(.get()) == 403)
        #expect(!late.policy.acceptsClear(port: 80))

        let strict = try await stored.list().setting(strict: true, in: MeshWorkload.rootNamespace)
        try await stored.apply([strict.document])
        try await late.policy.waitUntilLoaded()
        #expect(await late.status(.get()) == 200)
        #expect(await late.status(.get(from: nil)) == 403)
        withExtendedLifetime(keys) {}
    }

    @Test func `the policy holds when all keys of the store are deleted`() async throws {
        let store = try await EmbeddedStore.ofNewMesh()
        try await StoredPolicies(store: store).apply(documents(onlySleep))
        let running = RunningGuard(.store(store))
        try await running.policy.waitUntilLoaded()
        _ = try await store.delete(DeleteRangeRequest(.prefix("apus/")))
        try await StoredPolicies(store: store).apply(documents(denyAdmin))
        try await eventually { await running.status(.get("/admin")) == 403 }
        #expect(await running.status(stranger) == 403)
    }

    @Test(.tags(.system)) func `the policy holds while the store is unavailable, and when it comes back empty`()
        async throws
    {
        let server = try await EtcdServer(.etcd())
        let member = server.members[0]
        try await EtcdStore.with(server.endpoints, logger: Logger(label: "") { _ in SwiftLogNoOpLogHandler() }) {
            store in
            try await TrustDomain(store: store).markPoliciesComplete()
            try await StoredPolicies(store: store).apply(documents(onlySleep))
            let running = RunningGuard(.store(store))
            try await running.policy.waitUntilLoaded()
            try await member.kill()
            #expect(await [running.status(.get()), running.status(stranger)] == [200, 403])
            try FileManager.default.removeItem(atPath: member.dataPath)
            try member.start()
            try await running.waitForLine("has lost policies")
            try await StoredPolicies(store: store).apply(documents(denyAdmin))
            try await eventually { await running.status(.get("/admin")) == 403 }
            #expect(await [running.status(.get()), running.status(stranger)] == [200, 403])
        }
    }
}
