import ApusObservability
import Foundation
import TestSupport
import TestTiers
import Testing

/// Tests the behavior that systemd and container engines expect of the programs.
struct ServiceManagerTests {
    private static let owner = "cart,inventory,payment,order"

    @Test(.tags(.linux), arguments: ["apus", "gateway", Self.owner])
    func `a process says that it is ready, alive and stopping, and its version`(part: String) async throws {
        let (directory, ports) = (try TemporaryDirectory(), try await freePorts(2))
        let (socket, url) = (try NoticeSocket(directory.file("notify")), "http://127.0.0.1:\(ports[0])")
        let program = try BuiltProgram.url(part == "apus" ? "apus" : "shop").path
        let settings = [
            "NOTIFY_SOCKET=\(socket.name)", "WATCHDOG_USEC=900000", "APUS_COMPONENTS=\(part)",
            "APUS_DATA=\(directory.file("data"))",
            "APUS_PORT=\(ports[0])", "SHOP_INTERNAL_PORT=\(ports[0])", "ETCD_DATA_DIR=\(directory.file("data"))",
            "ETCD_LISTEN_CLIENT_URLS=\(url)", "ETCD_ADVERTISE_CLIENT_URLS=\(url)",
            "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:\(ports[1])",
        ]
        let running = try BackgroundProgram(settings + [program, part == "apus" ? "server" : "run"])
        for state in ["READY=1", "WATCHDOG=1", "WATCHDOG=1"] { try await eventually { socket.next() == state } }
        #expect(try await ForeignProgram([program, "--version"]).run() == ApusVersion.text + "\n")
        let response = try await ForeignProgram(["curl", "-si", "--noproxy", "*", "\(url)/readyz"]).run()
        #expect(response.contains("apus-version: \(ApusVersion.text)"))
        let health = ForeignProgram(settings + [program, "health"])
        if part == Self.owner { try await eventually { try await health.outcome().status == 0 } }
        // The socket holds only ten notices.
        while socket.next() != nil {}
        async let status = running.end()
        try await eventually { socket.next() == "STOPPING=1" }
        #expect(try await status == 0, "\(running.output)")
        if part == Self.owner { #expect(try await health.outcome().status == 1) }
    }
}
