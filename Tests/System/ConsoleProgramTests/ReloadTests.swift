import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ReloadTests {
    struct Server: CustomTestStringConvertible {
        /// `PORT` and `PEER` are free ports, and `STORE` the address of a control plane.
        let command: String
        let ready: String
        /// The name of the configuration in the log, and the file that the test damages.
        var config: (name: String, file: String)?
        /// Commands that run first. The file `output` gets what the last one prints.
        var setup: [String] = []

        var testDescription: String { command }
    }

    private static let files: [(String, String)] = [
        ("zone", ServerBench.zone), ("gateway.yaml", ServerBench.policy), ("rules.yml", "groups: []"),
        ("receivers.yml", "route: {receiver: none}\nreceivers: [{name: none}]"),
        ("playbooks.yml", "playbooks: [{name: more, do: {scale: 1}}]"), ("tokens", "0123456789abcdef"),
        ("keys", Data(repeating: 7, count: 32).base64EncodedString()), ("cert.pem", TestCertificates.server),
        ("key.pem", TestCertificates.serverKey), ("stack.yml", "services: {idle: {command: sleep 600}}"),
        (
            "routes.yml",
            "{apiVersion: networking.istio.io/v1, kind: DestinationRule, metadata: {name: b}, spec: {host: b}}"
        ),
        ("mesh.yml", "{apiVersion: security.istio.io/v1, kind: PeerAuthentication, metadata: {name: a}, spec: {}}"),
    ]
    private static let servers: [Server] = [
        Server(
            command: "apus console --port 0 --receivers receivers.yml", ready: "console http",
            config: ("receivers", "receivers.yml")),
        Server(
            command: "apus console --port 0 --heal tell --playbooks playbooks.yml", ready: "console http",
            config: ("playbooks", "playbooks.yml")),
        Server(command: "apus gateway", ready: "http://127.0.0.1:", config: ("policy", "gateway.yaml")),
        Server(command: "apus dns --zone zone --listen 127.0.0.2:PORT", ready: "listening", config: ("zones", "zone")),
        Server(
            command: member("https://127.0.0.1:PORT", peer: "PEER") + " --cert-file cert.pem --key-file key.pem",
            ready: "client https",
            config: ("certificate cert.pem", "cert.pem")),
        Server(
            command: member("http://127.0.0.1:PORT", peer: "PEER") + " --dialects 127.0.0.1:0 --config-key-file keys",
            ready: "dialects http",
            config: ("config keys", "keys")),
        Server(
            command: "apus dialects --listen 0 --endpoints STORE --registry-token-file tokens", ready: "dialects http",
            config: ("registry tokens", "tokens")),
        Server(
            command: "apus mesh authority --listen 127.0.0.1:0 --endpoints STORE", ready: "authority 127",
            setup: ["apus mesh init --endpoints STORE"]),
        Server(
            command: "apus sidecar shop/a --endpoints STORE --authority 127.0.0.1:PORT --token-file output --proxy 0 "
                + "--admin 127.0.0.1:0 --routes routes.yml --policy mesh.yml", ready: "socket /",
            config: ("mesh policies", "mesh.yml"),
            setup: ["apus mesh init --endpoints STORE", "apus mesh token shop/a --endpoints STORE"]),
        Server(
            command: "apus ctl export nginx --watch --output proxy.conf --reload true --endpoints STORE",
            ready: "exported"),
        Server(command: "apus broker --data-dir log --listen 127.0.0.1:0", ready: "listens at"),
        Server(
            command: "apus edge center --listen 127.0.0.1:0", ready: "listens at",
            config: ("startup files", "center.key"), setup: ["apus edge keys"]),
        Server(
            command: "apus edge --credential n.key --listen 127.0.0.1:0 --centers 127.0.0.1:PORT", ready: "listens at",
            config: ("startup files", "n.key"), setup: ["apus edge keys", "apus edge enroll node n"]),
        Server(command: "apus up stack.yml --data up", ready: "are ready", config: ("startup files", "stack.yml")),
        Server(
            command: "APUS_RULES=rules.yml shop run --port 0 --console 0 --data shop", ready: "Ctrl-C",
            config: ("rules", "rules.yml")),
        Server(
            command: "APUS_HOST=127.0.0.1 APUS_PORT=PORT APUS_TLS_CERT_FILE=cert.pem APUS_TLS_KEY_FILE=key.pem hello",
            ready: "PORT",
            config: ("certificate cert.pem", "key.pem")),
    ]

    private let bench: ServerBench

    init() throws {
        bench = try ServerBench()
        for (name, text) in Self.files { try bench.write(name, text) }
    }

    private static func member(_ url: String, peer: String) -> String {
        "apus server --data-dir member --listen-client-urls \(url) --advertise-client-urls \(url) "
            + "--listen-peer-urls http://127.0.0.1:\(peer) --initial-advertise-peer-urls http://127.0.0.1:\(peer)"
    }

    @Test(.tags(.prove), arguments: servers)
    func `a server reloads on SIGHUP, and outlives a damaged file`(server: Server) async throws {
        let ports: [Int] = try await freePorts(3)
        let url: String = "http://127.0.0.1:\(ports[1])"
        func filled(_ text: String) -> String {
            text.replacing(/\bPORT\b/, with: "\(ports[0])").replacing("PEER", with: "\(ports[2])")
                .replacing("STORE", with: url)
        }
        let store: BackgroundProgram? =
            server.command.contains("STORE")
            ? try await bench.start(Self.member(url, peer: "\(ports[2])"), ready: "ready to serve")
            : nil
        for command in server.setup { try await bench.write("output", bench.run(filled(command))) }
        let authority: BackgroundProgram? =
            server.command.contains("--authority")
            ? try await bench.start(
                filled("apus mesh authority --listen 127.0.0.1:PORT --endpoints STORE"), ready: "authority 127") : nil
        let program = try await bench.start(filled(server.command), ready: filled(server.ready))
        kill(program.id, SIGHUP)
        try await program.wait(for: server.config.map { "reloaded \($0.name)" } ?? "no files to reload")
        if authority != nil { try await program.wait(for: "reloaded routes") }
        if let (name, file) = server.config {
            try bench.write(file, "{ damaged")
            kill(program.id, SIGHUP)
            try await program.wait(for: "cannot reload \(name), keeping the previous state")
        }
        #expect(program.isRunning)
        try await program.end(SIGKILL)
        for other in [authority, store] { try await other?.end(SIGKILL) }
    }

    @Test func `the console applies new rules and tokens, and keeps them when a file is bad`() async throws {
        let port: Int = try await freePorts(1)[0]
        let (old, new) = ("Authorization: Bearer 0123456789abcdef\r\n", "Authorization: Bearer second\r\n")
        let console = try await bench.start(
            "apus console --port \(port) --rules rules.yml --token-file tokens", ready: "console http")
        func reload(_ headers: String) async throws -> RawResponse {
            try await bench.request("POST /-/reload", port: port, headers: headers)
        }
        try bench.write("rules.yml", "groups: [{name: g, rules: [{alert: Added, expr: vector(1)}]}]")
        try bench.write("tokens", "second")
        #expect(try await reload("").status == 401)
        #expect(try await reload(old + "Origin: https://other.example\r\n").status == 403)
        #expect(try await reload(old).status == 200)
        #expect(try await reload(old).status == 401)
        try await eventually { try await bench.finds("ALERTS{alertname='Added'}", port: port, headers: new) }

        try bench.write("rules.yml", "groups: [{name: g, rules: [{alert: Added, expr: 'vector('}]}]")
        let failed: RawResponse = try await reload(new)
        #expect(failed.status == 500 && failed.bodyText.contains("rules.yml:1"), "\(failed)")
        let kept: String = "ALERTS{alertname='Added'} and on () apus_config_last_reload_successful{config='rules'} == 0"
        try await eventually { try await bench.finds(kept, port: port, headers: new) }

        try bench.write("rules.yml", "groups: []")
        kill(console.id, SIGHUP)
        try await eventually { try await bench.finds("absent(ALERTS{alertname='Added'})", port: port, headers: new) }
        #expect(try await console.end() == 0)
    }

    @Test func `the registry accepts only the reloaded tokens, and the key in use cannot be dropped`() async throws {
        let ports: [Int] = try await freePorts(3)
        let url: String = "http://127.0.0.1:\(ports[0])"
        let server = try await bench.start(
            Self.member(url, peer: "\(ports[2])") + " --dialects \(ports[1]) "
                + "--registry-token-file tokens --config-key-file keys", ready: "dialects http")
        try bench.write("tokens", "fedcba9876543210")
        try bench.write("keys", Data(repeating: 8, count: 32).base64EncodedString())
        kill(server.id, SIGHUP)
        try await server.wait(for: "reloaded registry tokens")
        #expect(server.output.contains("lacks the key that encrypts now"))
        for (token, status) in [("0123456789abcdef", 403), ("fedcba9876543210", 200)] {
            let response = try await bench.request(
                "GET /v1/catalog/services", port: ports[1], headers: "X-Consul-Token: \(token)\r\n")
            #expect(response.status == status)
        }
        try await server.end(SIGKILL)
    }

    @Test func `in a terminal, SIGHUP reloads, and closing the terminal stops the server gracefully`() async throws {
        let words: [String] = [
            try BuiltProgram.url("apus").path, "up", bench.folder.file("stack.yml"), "--data", bench.folder.file("up"),
        ]
        try await ForeignProgram.python("terminal.py", words, packages: "registry", in: "System/Peers/Terminal").run()
    }
}
