import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusPostgres

@Suite(.tags(.system)) struct PostgresOpeningTests {
    @Test func `a rejection names what to check, in one line without the password`() async throws {
        let server = try await PostgresServer.shared
        try await server.sql(
            """
            CREATE USER ada PASSWORD 'right secret'; CREATE USER bo PASSWORD 'secret' CONNECTION LIMIT 0;
            CREATE SCHEMA theirs;
            """)
        let ada = server.url(as: "ada:right%20secret")
        let cases: [(String, SQLError.Code, String)] = [
            (server.url(as: "ada:wrong-secret"), .cannotOpen, "PGPASSWORD"),
            (server.url("nowhere"), .cannotOpen, #""nowhere" does not exist; create the database"#),
            (server.url(as: "bo:secret"), .unavailable, "max_connections"),
            (server.url() + "?sslmode=require", .cannotOpen, "check sslmode"),
            (server.url() + "?sslmode=yes", .cannotOpen, "invalid sslmode"),
            (ada + "?pool=3", .misuse, "unknown parameter 'pool'"),
            (ada + "?pool_mode=statement", .misuse, "transaction or session"),
            (ada + "?schema=other", .misuse, "remove 'schema'"),
            (server.url(as: "ada:top@secret"), .misuse, "%40"), (server.url(as: "ada:12/secret"), .misuse, "%2F"),
            (server.url(as: "ada:100%secret"), .misuse, "%25"),
            ("mysql://ada:secret@127.0.0.1/x?a=b", .misuse, "postgres://"),
            ("postgres://127.0.0.1:\(try await freePorts(1)[0])", .unavailable, "that the server is running"),
            (ada, .permissionDenied, "permission denied for database postgres"),
        ]
        for (address, code, words) in cases {
            let error = try #require(await failure { try await server.open(at: address) })
            #expect(error.code == code && error.message.contains(words), "\(error)")
            #expect(!error.message.contains("secret") && !error.message.contains("\n"), "\(error)")
        }
        let foreign = try await failure { try await server.open(at: ada) { $0.schema = "theirs" } }
        #expect(foreign?.message.contains("grant ada USAGE on the schema theirs") == true)
        try await server.sql("ALTER SCHEMA theirs OWNER TO ada")
        try await server.open(at: " \(ada)\r\n") { $0.schema = "theirs" }.close()
    }

    @Test func `an old server and a missing library are named`() async throws {
        let old = try await failure { try ServerFacts.check(version: 120_022, of: PostgresAddress("host=db")) }
        #expect(old?.message == "postgres://db: the server is PostgreSQL 12; version 13 or later is needed")
        #expect(try await failure { try LibPQ(file: "libpq.so.0") }?.message.contains("libpq5") == true)
    }

    @Test func `an address survives the way to another process`() throws {
        let address = try PostgresAddress(#"host=a,b port=1,2 user=zoë password='p@ss w/&=%\'' dbname=shop"#)
        #expect(try PostgresAddress(address.secretURL) == address)
        #expect("\(address)" == "postgres://zoë@a,b:1,2/shop")
    }

    @Test(
        arguments: [
            ("pgbouncer=true&connection_limit=1&pool_timeout=0", "pool_mode=transaction"),
            ("sslmode=require&supa=base-pooler.x", "sslmode=require"), ("workaround=supabase-pooler.vercel", ""),
            ("schema=public&pgbouncer=false&connect_timeout=9", "connect_timeout=9"),
            ("pool_mode=session&pgbouncer=true", "pool_mode=session"), ("sslmode=no-verify", "sslmode=require"),
        ])
    func `parameters for other drivers are accepted`(given: String, meant: String) throws {
        let address = try PostgresAddress("postgresql://ada:a?b&supa=c@db/shop?\(given)")
        #expect(try address == PostgresAddress("postgres://ada:a%3Fb%26supa%3Dc@db/shop?\(meant)"))
        #expect(try PostgresAddress(address.secretURL) == address)
    }

    @Test func `parameters of a newer libpq are translated for an older one`() throws {
        let url = "postgres://db/shop?sslrootcert=system&sslnegotiation=direct"
        #expect(try ProviderURL(url, libraryVersion: 170_000).text == url)
        let old = try ProviderURL(url, libraryVersion: 150_004).text
        #expect(old.wholeMatch(of: /postgres:..db.shop\?sslmode=verify-full&sslrootcert=\/etc[^&]+/) != nil)
    }

    @Test(arguments: [false, true])
    func `a setting or a catalog that the server denies is done without`(isPooled: Bool) async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase()
        let name = try #require(url.split(separator: "/").last)
        // The function replaces the built-in one, and responds as a server on Windows does.
        try await server.sql(
            """
            CREATE FUNCTION set_config(name text, value text, is_local boolean) RETURNS text LANGUAGE plpgsql AS $$ BEGIN
                IF name = 'client_connection_check_interval' THEN RAISE invalid_parameter_value; END IF;
                RETURN pg_catalog.set_config(name, value, is_local);
            END $$;
            CREATE ROLE \(name); GRANT CREATE ON SCHEMA public TO \(name);
            REVOKE SELECT ON pg_stat_archiver, pg_roles FROM PUBLIC;
            ALTER DATABASE \(name) SET search_path = public, pg_catalog; ALTER DATABASE \(name) SET role = \(name);
            """, at: url)
        let pooler = try await PgBouncer(before: server)
        defer { pooler.stop() }
        let database = try await server.open(at: isPooled ? pooler.url(for: url) : url) { $0.schema = nil }
        defer { database.close() }
        #expect(try await database.execute("INSERT INTO items VALUES (1)") == 1)
        let limits = try await database.query(
            "SELECT current_setting('lock_timeout'), current_setting('client_connection_check_interval', true)")
        #expect(limits[0].values == [.text("5s"), .text("0")])
    }

    @Test func `the certificate is checked as sslmode says, and a hidden home does not prevent TLS`() async throws {
        let server = try await PostgresServer()
        for (name, text) in [
            ("server.crt", TestCertificates.server), ("server.key", TestCertificates.serverKey),
            ("ours.crt", TestCertificates.authority), ("other.crt", TestCertificates.stranger),
            ("postgresql.auto.conf", "ssl = on"),
        ] {
            try await server.run("umask 077; cat > \(name)", input: text + "\n")
        }
        try await server.stop()
        try await server.start()
        func address(_ name: String, _ root: String) -> String {
            "host=\(name) hostaddr=127.0.0.1 port=\(server.port) user=postgres sslmode=verify-full sslrootcert=\(server.folder)/\(root).crt"
        }
        let database = try await server.open(at: address("localhost", "ours"))
        defer { database.close() }
        #expect(try await database.number("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()") == 1)
        let large = String(repeating: "x", count: 8 << 20)
        #expect(try await database.query("SELECT \(large)")[0].values == [.text(large)])
        for wrong in [address("elsewhere", "ours"), address("localhost", "other")] {
            #expect(try await failure { try await server.open(at: wrong) }?.message.contains("sslrootcert") == true)
        }

        // With ProtectHome=yes, systemd mounts such a directory over /home.
        try await server.run("mkdir -m 000 home")
        await #expect(processExitsWith: .success) { [url = server.url() as String, folder = server.folder as String] in
            setenv("HOME", "\(folder)/home/app", 1)
            if getuid() == 0 { try #require(setuid(65534) == 0) }
            for address in [url, url + "?sslmode=require"] {
                let database = try await PostgresDatabase(PostgresAddress(address))
                defer { database.close() }
                #expect(try await database.number("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()") == 1)
                #expect(database.address.options["sslcert"] == nil)
            }
        }
    }
}
