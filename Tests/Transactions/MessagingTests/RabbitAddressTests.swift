import ApusMessaging
import ApusPrimitives
import ApusRabbitMQ
import Logging
import NIOCore
import NIOPosix
import TestSupport
import TestTiers
import Testing

/// These tests are in the conformance suite, because its other tests disturb the server.
extension ConformanceTests {
    @Suite struct RabbitAddressTests {
        @Test(arguments: [
            ("amqp://a:secret@127.0.0.1,", "host1,host2"), ("amqp://a:secret@127.0.0.1,127.0.0.1:0", "host1,host2"),
            ("amqp://a:secret@127.0.0.1,amqp://a:secret@127.0.0.1", "host1,host2"),
            ("amqp://a:secret@127.0.0.1/v;amqp://a:secret@127.0.0.1/v", "host1,host2"),
            ("amqp://" + String(repeating: "127.0.0.1,", count: 32) + "127.0.0.1", "32 hosts"),
            ("amqp://127.0.0.1?heartbeat=65536", "'heartbeat'"), ("amqp://127.0.0.1?heartbeat", "seconds"),
            ("amqp://127.0.0.1?connection_timeout=-1", "milliseconds"),
            ("amqp://127.0.0.1?auth_mechanism=gssapi", "external"), ("amqp://127.0.0.1?password=secret", "amqps://"),
            ("amqps://127.0.0.1?verify=no", "verify_none"), ("amqps://127.0.0.1?cacertfile=/none", "'/none'"),
        ])
        func `an invalid URL is rejected with advice, and without its password`(url: String, advice: String) throws {
            let error = try #require(throws: MessagingError.self) { try RabbitMQBroker(url: url) }
            #expect(error.code == .invalid && error.message.contains(advice) && !"\(error)".contains("secret"))
        }

        @Test func `a list may have 32 hosts, also with IPv6`() throws {
            _ = try RabbitMQBroker(url: "amqp://" + String(repeating: "[::1]:5673,", count: 31) + "[::1]/v?heartbeat=0")
        }

        @Test(.tags(.system)) func `hosts that are closed or silent are skipped, and all are named if none responds`()
            async throws
        {
            let (server, closed, lines) = try await (RabbitServer.shared(), freePorts(1)[0], Locked([String]()))
            let silent = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .bind(host: "127.0.0.1", port: 0).get()
            defer { silent.close(promise: nil) }
            let dead = "amqp://127.0.0.1:\(closed),127.0.0.1:\(try #require(silent.localAddress?.port))"
            for words in ["\(closed): ", "no response within 50 ms"] {
                await expect(.unavailable, saying: words) {
                    try await RabbitMQBroker(url: dead + "?heartbeat=0&connection_timeout=50").topics()
                }
            }
            let broker = try RabbitMQBroker(
                url: "\(dead),127.0.0.1:\(server.port)?heartbeat=0&connection_timeout=1000",
                logger: Logger(label: "test") { _ in LogRecorder(lines) })
            try await eventually { (try? await broker.declare(Topic("failover"))) != nil }
            #expect(
                lines.withLock { $0.count { $0.contains("failed over to RabbitMQ at 127.0.0.1:\(server.port)") } } == 1)
            await broker.close()
        }

        @Test(.tags(.system)) func `the server gets the heartbeat, the channel limit and the mechanism of the URL`()
            async throws
        {
            let server = try await RabbitServer.shared()
            let broker = try RabbitMQBroker(
                url: server.url
                    + "?heartbeat=0&channel_max=77&frame_max=8192&auth_mechanism=amqplain&auth_mechanism=plain")
            try await broker.declare(Topic("tuned"))
            try await eventually {
                try await server.control("list_connections timeout channel_max auth_mechanism").contains(
                    "0\t77\tAMQPLAIN")
            }
            await broker.close()
        }

        @Test(.tags(.system)) func `the TLS parameters choose the checks, and a certificate can replace the password`()
            async throws
        {
            let (server, folder) = try await (RabbitServer.shared(), TemporaryDirectory())
            let sign = """
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -passout pass:swift -keyout key.pem -out cert.pem \
                -subj /CN=guest -CA \(server.certificate) -CAkey \(server.folder)/key.pem -addext basicConstraints=CA:FALSE
                """
            try await ForeignProgram(["sh", "-c", sign], in: folder.url).run()
            let (host, trust) = ("127.0.0.1:\(server.tlsPort)", "cacertfile=\(server.certificate)")
            let client = "certfile=\(folder.file("cert.pem"))&keyfile=\(folder.file("key.pem"))"
            for url in [
                "\(host)?verify=verify_none", "\(host)?\(trust)&server_name_indication=disable",
                "\(host)?\(trust)&verify=verify_peer&server_name_indication=localhost&depth=2&fail_if_no_peer_cert=true",
                "nobody:wrong@\(host)?verify=verify_none&\(client)&password=swift&auth_mechanism=external",
            ] {
                let broker = try RabbitMQBroker(url: "amqps://" + url)
                try await broker.declare(Topic("secure"))
                await broker.close()
            }
            let rejected: [(String, MessagingError.Code, String)] = [
                (trust, .unavailable, "is for another name"),
                ("\(trust)&server_name_indication=other", .unavailable, "is for another name"),
                ("server_name_indication=disable", .unavailable, "CERTIFICATE_VERIFY_FAILED"),
                ("\(client)&password=wrong", .invalid, "passphrase"),
            ]
            for (query, code, words) in rejected {
                await expect(code, saying: words) { try await RabbitMQBroker(url: "amqps://\(host)?\(query)").topics() }
            }
        }
    }
}
