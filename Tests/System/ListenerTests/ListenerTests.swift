import Foundation
import TestSupport
import TestTiers
import Testing

/// `Tests/System/Peers/Listeners/modes.py` accounts for each port of each program.
@Suite(.tags(.system, .root, .heavy)) struct ListenerTests {
    /// Only `make prove` tries all modes, which an empty list selects.
    private static let modes =
        Search.isWhole
        ? []
        : [
            "commands", "tickets", "tickets_with_a_gateway_and_a_console", "shop", "servers_on_the_loopback",
            "consoles_beyond_the_loopback", "broker", "gateway",
        ]

    @Test func `in every mode, a caller without credentials gets only public routes and health`() async throws {
        let network = try await Namespace(.net)
        try await network.run("ip link set lo up")
        let postgres = try await PostgresServer(["fsync = off"], in: network)
        let script = ForeignProgram.tests.appending(path: "System/Peers/Listeners/modes.py").path
        let programs = try BuiltProgram.url("apus").deletingLastPathComponent().path
        let command = ["python3", "-B", script, programs, postgres.url()] + Self.modes
        try await ForeignProgram(network.entrance + command).run()
        withExtendedLifetime(postgres) {}
    }
}
