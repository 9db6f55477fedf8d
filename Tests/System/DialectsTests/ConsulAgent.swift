import TestSupport

/// A real Consul agent in development mode, with the same node name as ours. It stops when this value is released.
struct ConsulAgent {
    /// Gossip and DNS need their UDP ports, which `freePorts` holds on 127.0.0.1.
    static let udpHost = "127.0.0.2"

    let program: BackgroundProgram
    let port: Int
    let dnsPort: Int

    init() async throws {
        let ports = try await freePorts(4)
        (port, dnsPort) = (ports[0], ports[1])
        let settings = """
            disable_update_check = true
            connect { enabled = false }
            addresses { dns = "\(Self.udpHost)" }
            ports { http = \(port), dns = \(dnsPort), server = \(ports[2]), serf_lan = \(ports[3]), serf_wan = -1, grpc = -1 }
            """
        program = try BackgroundProgram([
            CondaProgram.path("consul", in: "clients"), "agent", "-dev", "-node", "apus", "-bind", Self.udpHost, "-hcl",
            settings,
        ])
        try await program.wait(for: "Synced node info")
    }
}
