import ApusEtcd
import ApusPostgres
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

struct ShopFlagsTests {
    private func ids(_ flags: String, _ variables: [String: String] = [:]) async throws -> [String] {
        try await ShopStart.plan(flags.components(separatedBy: " "), variables).runtime.instances.map(\.id)
    }

    @Test func `nothing given means the whole shop on port 8080`() async throws {
        let plan = try await ShopStart.plan()
        #expect(plan.port.host == "127.0.0.1" && plan.port.port == 8080 && plan.port.logLevel == .notice)
        #expect(plan.runtime.data.directory.lastPathComponent == "shop-data")
        #expect(plan.runtime.instances.map(\.id) == ShopPart.allCases.map { "\($0)-1" })
        #expect(!plan.hasGateway)
        #expect(plan.runtime.controlPlane == nil)
    }

    @Test func `a flag overrides its variable, and a blank variable is not set`() async throws {
        let variables = ["APUS_PORT": "9000", "APUS_HOST": " 0.0.0.0\n", "APUS_LOG_LEVEL": "Debug", "APUS_DATA": " "]
        let plan = try await ShopStart.plan(["--port", "9001"], variables)
        #expect(plan.port.port == 9001 && plan.port.host == "0.0.0.0" && plan.port.logLevel == .debug)
        #expect(plan.runtime.data.directory.lastPathComponent == "shop-data")
    }

    @Test(.tags(.linux)) func `the standard variables apply, and only a stateless shop has its engines on PostgreSQL`()
        async throws
    {
        var variables = ["PORT": "9000", "DATABASE_URL": "postgres://db/shop", "BROKER_URL": "amqp://mq"]
        let withDisk = try await ShopStart.plan([], variables)
        #expect(withDisk.port.port == 9000)
        #expect(withDisk.runtime.data.database != nil)
        #expect(withDisk.runtime.broker == "amqp://mq")
        #expect(!withDisk.runtime.usesPostgresEngines)
        variables.merge(["APUS_STATELESS": "auto", "SMTP_URL": "smtp://mail:25", "MAIL_FROM": "a@shop.test"]) { $1 }
        #expect(try await ShopStart.plan(["--data", "/no-volume"], variables).runtime.usesPostgresEngines)
        #expect(try await !ShopStart.plan(["--data", "/dev/shm/volume"], variables).runtime.usesPostgresEngines)
    }

    @Test func `a database flag replaces the file of the variable, and a bare one keeps the variable`() async throws {
        let url = "postgres://db/shop"
        let flagged = try await ShopStart.plan(["--database", url], ["DATABASE_URL_FILE": "/nowhere"])
        #expect(flagged.variables["DATABASE_URL"] == url)
        let bare = try await ShopStart.plan(["--database", "postgres://"], ["DATABASE_URL": url])
        #expect(bare.variables["DATABASE_URL"] == url)
    }

    @Test(.tags(.system)) func `a shop with SQLite files does not start on an empty database`() async throws {
        let directory = try TemporaryDirectory()
        var start = ShopStart(data: directory.url)
        try await start.migrate()
        start.database = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let error = await #expect(throws: AppError.self) { try await start.migrate() }
        #expect(error?.description.contains("has the data of a shop; use `shop move`") == true)
        withExtendedLifetime(directory) {}
    }

    @Test func `renamed variables are rejected together, with their replacements`() async throws {
        let old = ["SHOP_DATA": "data", "SHOP_DATABASE_FILE": "/url", "SHOP_ONLY": "mail", "SHOP_MESH": " "]
        let error = try await #require(throws: AppError.self) { try await ShopStart.plan(["--data", "data"], old) }
        #expect(error.isInvalidSetting)
        let steps = "SHOP_DATA to APUS_DATA, SHOP_DATABASE_FILE to DATABASE_URL_FILE, SHOP_ONLY to APUS_COMPONENTS"
        #expect(error.description.hasSuffix("rename \(steps)"), "\(error)")
        #expect(throws: AppError.self) { try Shop.dataSettings(from: AppVariables(old)) }
    }

    @Test func `instances are chosen, counted, numbered and named`() async throws {
        let doubled = try await ids("--only user,cart,inventory,payment,order --instances 2 --partitioned")
        #expect(doubled == ["user-1", "user-2", "cart-1", "inventory-1", "payment-1", "order-1"])
        let numbered = try await ids("--only user,gateway --instances user=2 --number 3 --endpoints a:1")
        #expect(numbered == ["user-3", "user-4", "gateway-3"])
        #expect(try await ids("--instances auth=2").last == "gateway-1")
        #expect(try await ids("--only mail --name pod-7") == ["mail-1-pod-7"])
        #expect(try await ids("--only mail --internal-host 10.0.0.5") == ["mail-1-10.0.0.5"])
        #expect(try await ids("--endpoints a:1", ["APUS_COMPONENTS": "mail", "APUS_INSTANCE": "other"]) == ["mail-1"])
    }

    @Test(arguments: [
        (["--port", "80 80"], "--port: \"80 80\" is not"), (["--port", "65536"], "--port: \"65536\" is not"),
        (["--host", ""], "--host: the value is empty"), (["--data", ""], "--data: the value is empty"),
        (["--only", "ordr"], "there is no component 'ordr'; use user, auth"),
        (["--only", "order,"], "there is no component ''"),
        (["--instances", "17"], "--instances: '17' is not a number of instances; use 1 to 16"),
        (["--instances", "order"], "is neither a number nor service=number"),
        (["--instances", "user=1,user=2"], "'user' is given twice"),
        (["--instances", "gateway=2"], "the gateway runs only once"),
        (["--only", "user", "--instances", "auth=2"], "'auth' is no service of this process"),
        (["--instances", "order=2"], "--instances: order has one instance for each partition"),
        (["--only", "cart,order"], "--only: a process runs all or none of cart,inventory,payment,order"),
        (["--log-level", "loud"], "--log-level: \"loud\" is not one of trace"),
        (["--cors-origins", "https://a.example,b.example"], "--cors-origins: 'b.example' is not like https://"),
        (["--number", "2"], "--number: multiple processes need a shared control plane"),
        (["--endpoints", "a:1,,b:2"], "--endpoints: '' is not an endpoint"),
        (["--endpoints", "a:1", "--cert", "c"], "--cert: --cert and --key must be set together"),
        (["--user", "a:b"], "--user: needs a control plane"), (["--heal", "act"], "--heal: needs --console"),
        (["--replica", "postgres://r/shop"], "--replica: a replica needs --database"),
        (["--public-url", "shop.example"], "--public-url: 'shop.example' is not a URL"),
    ])
    func `an invalid flag is named`(flags: [String], message: String) async throws {
        let error = try await #require(throws: AppError.self) { try await ShopStart.plan(flags) }
        #expect(error.isInvalidSetting && error.description.contains(message), "\(error)")
    }

    @Test(arguments: ["SHOP_INSTANCES", "APUS_PORT", "APUS_MESH", "APUS_CONSOLE_PORT", "APUS_FAULTS"])
    func `an invalid variable is named as it was given`(name: String) async throws {
        let error = try await #require(throws: AppError.self) { try await ShopStart.plan([], [name: "many"]) }
        #expect(error.description.hasPrefix("\(name): "), "\(error)")
    }

    @Test func `a process without the gateway has the issuer of the gateway`() async throws {
        let directory = try TemporaryDirectory()
        let start = ShopStart(data: directory.url, variables: ["APUS_COMPONENTS": "user", "APUS_HOST": "shop.test"])
        let process = try await start.process(logger: .silent)
        #expect(try await process.url == "http://shop.test:8080")
        await process.runtime.close()
        withExtendedLifetime(directory) {}
    }

    @Test func `the variables that Kubernetes sets for a service called shop are ignored`() async throws {
        let links = [
            "SHOP_PORT": "tcp://10.96.0.12:8080", "SHOP_SERVICE_HOST": "10.96.0.12", "SHOP_SERVICE_PORT": "8080",
        ]
        #expect(try await ShopStart.plan([], links).port.port == 8080)
    }

    @Test func `a password and the connection string of a replica keep their spaces`() async throws {
        let plan = try await ShopStart.plan(
            ["--database", "host=a dbname=shop", "--replica", "host=b dbname=shop"],
            ["APUS_ENDPOINTS": " http://127.0.0.1:2379 ", "APUS_USER": "root: x "])
        #expect(plan.runtime.controlPlane?.endpoints == ["http://127.0.0.1:2379"])
        #expect(plan.runtime.controlPlane?.user?.password == " x ")
        #expect(plan.runtime.data.replicas.count == 1)
    }
}
