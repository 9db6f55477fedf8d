import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

extension LiveTests {
    /// Processes that share nothing but PostgreSQL, a control plane, and a copy of the keys.
    @Suite(.tags(.root)) struct HostsTests {
        private static let partitioned = "cart,inventory,payment,order"

        private let shop: String
        private let directory: TemporaryDirectory

        init() throws {
            (shop, directory) = (try BuiltProgram.url("shop").path, try TemporaryDirectory())
        }

        @Test(.tags(.prove), .timeLimit(.minutes(5)))
        func `orders go through both of two hosts`() async throws {
            let hosts = [try await Namespace(.net), try await Namespace(.net)]
            try await hosts[0].run("ip link add eth0 type veth peer name eth0 netns \(hosts[1].process)")
            for (host, number) in zip(hosts, 1...) {
                try await host.run("ip addr add 10.98.0.\(number)/24 dev eth0; ip link set eth0 up; ip link set lo up")
            }
            let (server, plane) = (try await PostgresServer(host: "10.98.0.1", in: hosts[0]), "http://10.98.0.1:2379")
            let node = try BackgroundProgram(
                hosts[0].entrance + [
                    BuiltProgram.url("apus").path, "server", "--data-dir", directory.file("node"),
                    "--listen-client-urls",
                    plane,
                    "--advertise-client-urls", plane,
                ])
            // Neither host has all services, and only one owns the partition, so orders cross the network.
            func command(_ number: Int, _ parts: String) -> [String] {
                hosts[number - 1].entrance + [
                    shop, "run", "--only", "gateway,\(Self.partitioned),\(parts)", "--data",
                    directory.file("\(number)"),
                    "--host", "10.98.0.\(number)", "--internal-host", "10.98.0.\(number)", "--endpoints", plane,
                    "--database", server.url(),
                ]
            }
            let first = try BackgroundProgram(command(1, "user,dashboard"))
            try await first.wait(for: "gateway-1-10.98.0.1")
            let keyless = try await ForeignProgram(command(2, "auth")).outcome()
            #expect(keyless.status == 1 && keyless.output.contains("payment.key; copy it from a host"), "\(keyless)")
            try await ForeignProgram(["sh", "-c", "cp -p 1/*.key 2/"], in: directory.url).run()
            let second = try BackgroundProgram(command(2, "auth"))
            try await second.wait(for: "gateway-1-10.98.0.2")
            for number in 1...2 {
                let journey = OpeningMessage.journey(url: "http://10.98.0.\(number):8080").replacing(
                    "curl ", with: "curl --noproxy '*' --retry 5 ")
                try await hosts[2 - number].run(journey)
                try await eventually {
                    try await server.sql("SELECT COUNT(*) FROM shop_order.orders WHERE status = 'confirmed'")
                        == "\(number)"
                }
            }
            // The private port takes the secret in plaintext only from its own host.
            let secret = try await hosts[0].run("'\(shop)' secret --database \(server.url())")
            let address = try #require(first.output.firstMatch(of: /dashboard-1-10.98.0.1 +(\S+)/)).1
            for (host, status) in zip(hosts, ["200", "401"]) {
                let curl = "curl -s --noproxy '*' -o /dev/null -w '%{http_code}' \(address)/internal/overdue"
                #expect(try await host.run("\(curl) --oauth2-bearer \(secret)") == status)
            }
            for program in [second, first, node] { #expect(try await program.end() == 0, "\(program.output)") }
            #expect(try await hosts[1].run("'\(shop)' audit --database \(server.url())").contains("is consistent"))
        }

        @Test(.timeLimit(.minutes(5)))
        func `processes that start together migrate once, however the server is configured`() async throws {
            let server = try await PostgresServer.shared
            let url = try await server.newDatabase()
            let name = try #require(URL(string: url)).lastPathComponent
            try "[shop]\r\nhost=127.0.0.1\r\nport=\(server.port)\r\nuser=postgres\r\ndbname=\(name)\r\n"
                .write(toFile: directory.file("services"), atomically: false, encoding: .utf8)
            let ways = [
                ["DATABASE_URL=\(url)"],
                ["DATABASE_URL=", "PGSERVICEFILE=\(directory.file("services"))", "PGSERVICE=shop"],
                [
                    "DATABASE_URL=", "PGHOST=127.0.0.1", "PGPORT=\(server.port)", "PGUSER=postgres",
                    "PGDATABASE=\(name)",
                ],
            ]
            let plane = try await EtcdServer(.apus())
            let run = ["run", "--only", Self.partitioned, "--endpoints", plane.endpointList]
            let programs = try (0..<Search.count(ways.count, of: 10)).map {
                try BackgroundProgram(
                    ways[$0 % ways.count] + [shop] + run + [
                        "--number", "\($0 + 1)", "--database", "postgres://", "--data", directory.file("\($0)"),
                        "--keys", directory.file("keys"),
                    ])
            }
            for program in programs { try await program.wait(for: "Part of the shop is running") }
            #expect(
                try await server.sql("SELECT COUNT(*) FROM shop_inventory.products", at: url)
                    == "\(Catalogue.entries.count)")
            try await programs[0].end()
            let forgetful = try await LiveShop.run(run + ["--data", directory.file("0")])
            #expect(forgetful.status == 1 && forgetful.output.contains("set --database"), "\(forgetful)")
            let other = directory.file("other")
            try KeyFile(ShopPart.payment.schema, of: .shop, in: URL(filePath: other)).readOrCreate()
            let stranger = try await LiveShop.run(run + ["--data", other, "--database", url])
            #expect(stranger.status == 1 && stranger.output.contains("is not the key of this data"), "\(stranger)")
            for command in ["run", "cluster"] {
                try await LiveShop.expect(
                    1, ": --database: postgres://", command, "--port", "0", "--data", other, "--database",
                    server.url("nowhere"))
            }
            withExtendedLifetime((plane, programs)) {}
        }
    }
}
