import ApusDeployment
import Foundation
import TestSupport
import Testing

struct StackFileTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    private func read(_ services: [String]) throws -> [ServicePlan] {
        try StackFile.read(RunningStack.write(services, in: folder), data: "/data", environment: ["HOME": "/home/a"])
    }

    @Test func `services get the endpoints of the stack's control plane`() throws {
        func plans(controlPlane: String) throws -> [ServicePlan] {
            let text = """
                controlPlane: \(controlPlane)
                services:
                  store: {command: a, replicas: 2, ports: {client: free, peer: free}}
                  web: {command: a}
                  apart: {command: a, environment: {APUS_ENDPOINTS: }}
                """
            return try StackFile.read(
                folder.write(text, to: "stack.yaml"), data: "/data", environment: ["APUS_ENDPOINTS": "inherited:1"])
        }
        let all = try plans(controlPlane: "store")
        let ports = try [1, 2].compactMap { try all[0].instance($0).command.environment["PORT"] }
        let endpoints = try all.dropFirst().map { try $0.instance(1).command.environment["APUS_ENDPOINTS"] }
        #expect(endpoints == ["127.0.0.1:\(ports[0]),127.0.0.1:\(ports[1])", ""])
        for (name, reason) in [("stor", "there is no service 'stor'"), ("web", "'web' has no port")] {
            let error = try #require(throws: DeploymentError.self) { try plans(controlPlane: name) }
            #expect("\(error)".contains(reason))
        }
    }

    @Test func `placeholders give ports, names and variables`() throws {
        let plans = try read([
            "db: {command: 'serve ${port.admin} ${HOME} $${port}', ports: {sql: free, admin: free}}",
            "web:",
            "  command: [serve, '${instance}', '${number}', '${port}', '${db.port.admin}', '${data}', '${HOME}']",
            "  environment: {DB: 'localhost:${db.port}', DEBUG: true, EMPTY: }",
            "  ports: {http: free}",
        ])
        let (db, web) = (try plans[0].instance(1).command, try plans[1].instance(2).command)
        let (admin, port) = (web.arguments[3], try #require(web.environment["PORT"]))
        #expect(db.program == "/bin/sh" && db.arguments == ["-c", "exec serve \(admin) ${HOME} ${port}"])
        #expect(web.arguments == ["web-2", "2", port, admin, "/data", "/home/a"])
        let sql = try #require(db.environment["PORT"])
        #expect(
            web.environment == [
                "HOME": "/home/a", "APUS_INSTANCE": "web-2", "PORT": port, "DB": "localhost:\(sql)", "DEBUG": "true",
                "EMPTY": "",
            ])
        #expect(Set([sql, admin, port]).count == 3 && web.directory == folder.url.path)
    }

    @Test(arguments: [
        ("", 1, 1...16), ("replicas: 20", 20, 1...20), ("replicas: 0", 0, 0...16),
        ("replicas: {least: 2, most: 3}", 2, 2...3),
        ("replicas: 2, ports: {http: 9000}", 2, 1...2),
    ])
    func `replicas have defaults`(fields: String, count: Int, range: ClosedRange<Int>) throws {
        let plan = try read(["web: {command: a, \(fields)}"])[0]
        #expect(plan.replicas == count && plan.replicaRange == range)
    }

    @Test(arguments: [
        ("web: {replicas: 1}", "services.web: 'command' is missing"),
        ("web: {command: []}", "services.web.command: the command is empty"),
        ("web: {command: a, replica: 2}", "services.web.replica: unknown"),
        (
            "web: {command: a, replicas: {count: 5, most: 4}}",
            "services.web.replicas.count: expected a whole number from 0 to 4"
        ),
        ("web: {command: a, replicas: 101}", "services.web.replicas: expected a whole number from 0 to 100"),
        ("web: {command: [a, '${prot}']}", "services.web.command[1]: ${prot} is neither"),
        ("web: {command: 'a ${db.port.x}'}", "services.web.command: ${db.port.x} is neither"),
        (
            "web: {command: a, ports: {http: 8999}, replicas: 2}",
            "services.web.ports.http: web-2 and db-1 would both have port 9000"
        ),
        ("web: {command: a, ports: {http: any}}", "services.web.ports.http: expected 'free' or a port"),
        ("web: {command: a, ready: {http: /}}", "services.web.ready: the service has no port"),
        ("web: {command: a, ready: {}}", "services.web.ready: expected 'http', 'tcp' or 'command'"),
        ("web: {command: a, after: cache}", "services.web: 'after' names 'cache', which is no service"),
        ("web: {command: a, after: web}", "services.web: 'after' has a cycle among web"),
        ("web: {command: a, restart: {first: 0s}}", "services.web.restart.first: expected 10ms to 1h"),
        ("web: {command: a, grace: 5}", "services.web.grace: expected a duration"),
        ("web: {command: a, directory: nowhere}", "services.web.directory: there is no directory"),
        ("../web: {command: a}", "services.../web: a name has"),
        ("db-1: {command: a}", "services.db-1: this is the name of an instance of db"),
        ("db: {command: a}", "services.db: duplicate key"),
    ])
    func `a mistake is named with its file and line`(service: String, message: String) async {
        await expectFailure(.invalid, "stack.yaml:3: " + message) {
            _ = try read(["db: {command: a, ports: {sql: 9000}}", service])
        }
    }
}
