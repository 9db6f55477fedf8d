import Foundation
import TestSupport

/// Network namespaces on one bridge, with a control plane and an authority at 10.97.0.1. Host `n` is 10.97.0.`n`.
struct MeshLab {
    static let plane = "http://10.97.0.1:2379"
    private static let authority = "10.97.0.1:15012"
    /// The prefix that clears the proxy variables, because the machine's proxy is unreachable from here. It also resets
    /// the signals, because tshark would keep those that the test blocks.
    private static let clean =
        ["env", "--default-signal"]
        + ["http", "https", "no"].flatMap { ["\($0)_proxy=", "\($0.uppercased())_PROXY="] }

    let folder: TemporaryDirectory
    private let program: String
    private var hosts: [Int: Namespace] = [:]
    private var servers: [BackgroundProgram] = []

    init(hosts count: Int) async throws {
        (folder, program) = (try TemporaryDirectory(), try BuiltProgram.url("apus").path)
        let hub = try await Namespace(.net)
        hosts[1] = hub
        try await hub.run("ip link add eth0 type bridge")
        for number in 1...count {
            let host = number == 1 ? hub : try await Namespace(.net)
            hosts[number] = host
            if number > 1 {
                try await hub.run(
                    "ip link add v\(number) type veth peer name eth0 netns \(host.process); ip link set v\(number) master eth0 up"
                )
            }
            try await host.run("ip addr add 10.97.0.\(number)/24 dev eth0; ip link set eth0 up; ip link set lo up")
        }
        let urls = ["--listen-client-urls", Self.plane, "--advertise-client-urls", Self.plane]
        servers.append(try start(on: 1, [program, "server", "--data-dir", folder.file("plane")] + urls))
        try await eventually { await get("\(Self.plane)/health", on: 1).hasPrefix("200") }
        try await mesh("init", "--dir", folder.file("keys"))
        servers.append(
            try start(
                on: 1,
                [program, "mesh", "authority", "--dir", folder.file("keys"), "--listen", Self.authority]
                    + ["--endpoints", Self.plane]))
        try await servers[1].wait(for: "authority \(Self.authority)")
    }

    func start(on host: Int, _ words: [String]) throws -> BackgroundProgram {
        try BackgroundProgram(inside(host) + words)
    }

    @discardableResult
    func run(on host: Int, _ words: [String]) async throws -> String {
        try await ForeignProgram(inside(host) + words).run()
    }

    /// Runs `apus mesh` with these arguments.
    @discardableResult
    func mesh(_ words: String...) async throws -> String {
        try await run(on: 1, [program, "mesh"] + words + ["--endpoints", Self.plane, "--command-timeout", "60s"])
    }

    /// Returns the variables with which a workload joins.
    func proof(of account: String, on host: Int) async throws -> [String] {
        let token = try await mesh("token", account).trimmingCharacters(in: .newlines)
        return [
            "APUS_MESH_TOKEN=\(token)", "APUS_MESH_AUTHORITY=\(Self.authority)",
            "APUS_MESH_DIR=\(folder.file("identity-\(host)"))",
        ]
    }

    func sidecar(_ service: String, on host: Int, proof: [String], _ words: [String]) throws -> BackgroundProgram {
        try start(on: host, proof + [program, "sidecar", service, "--endpoints", Self.plane, "--port", "8080"] + words)
    }

    /// Returns the status and the body. The status is 000 if the connection fails.
    func get(_ url: String, on host: Int) async -> String {
        let words = ["curl", "--silent", "--globoff", "--max-time", "200", "--write-out", "%{http_code}", url]
        let output = (try? await ForeignProgram(inside(host) + words).outcome().output) ?? ""
        return "\(output.suffix(3)) \(output.dropLast(3))"
    }

    /// Returns the response of a host's service to a request from the same host.
    func ask(_ host: Int, _ target: String) async -> String {
        String(await get("http://127.0.0.1:8080\(target)", on: host).trimmingPrefix("200 "))
    }

    private func inside(_ host: Int) -> [String] {
        (hosts[host]?.entrance ?? ["false"]) + Self.clean + ["TMPDIR=\(folder.path)"]
    }
}
