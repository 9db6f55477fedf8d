import ApusEtcd
import Foundation
import Logging
import Testing

@testable import shop

struct RunSettingsTests {
    @Test func nothingGivenMeansTheWholeShopOnPort8080() throws {
        let settings = try RunSettings(flags: .init(), environment: [:])
        #expect(settings.host == "127.0.0.1")
        #expect(settings.port == 8080)
        #expect(settings.data.lastPathComponent == "shop-data")
        #expect(settings.parts == Set(ShopPart.allCases))
        #expect(settings.logLevel == .notice)
        #expect(ShopPart.allCases.allSatisfy { settings.instances.count(of: $0) == 1 })
    }

    @Test func theEnvironmentCountsAndAFlagCountsMore() throws {
        let environment = ["SHOP_PORT": "9000", "SHOP_HOST": "0.0.0.0", "SHOP_LOG_LEVEL": "Debug", "SHOP_DATA": ""]
        let settings = try RunSettings(flags: .init(port: "9001"), environment: environment)
        #expect(settings.port == 9001)
        #expect(settings.host == "0.0.0.0")
        #expect(settings.logLevel == .debug)
        #expect(settings.data.lastPathComponent == "shop-data", "an empty variable is not set")
    }

    @Test func onlyNamesTheParts() throws {
        let settings = try RunSettings(flags: .init(only: "order, inventory"), environment: [:])
        #expect(settings.parts == [.order, .inventory])
    }

    @Test func instancesAreANumberOrAPlan() throws {
        let all = try RunSettings(flags: .init(instances: "3"), environment: [:]).instances
        #expect(all.count(of: .order) == 3)
        #expect(all.count(of: .gateway) == 1)
        let some = try RunSettings(flags: .init(instances: "order=2, inventory=3"), environment: [:]).instances
        #expect(some.count(of: .order) == 2)
        #expect(some.count(of: .inventory) == 3)
        #expect(some.count(of: .user) == 1)
    }

    @Test(arguments: [
        (["port": "80 80"], "--port: '80 80' is not a port"),
        (["port": "65536"], "--port: '65536' is not a port"),
        (["port": "-1"], "--port: '-1' is not a port"),
        (["host": "my host"], "--host: 'my host' is not an address"),
        (["host": ""], "--host: '' is not an address"),
        (["data": ""], "--data: the path"),
        (["only": "ordr"], "--only: unknown service 'ordr'; use user, auth"),
        (["only": "order,"], "--only: unknown service ''"),
        (["instances": "0"], "--instances: '0' is not a number of instances; use 1 to 16"),
        (["instances": "17"], "use 1 to 16"),
        (["instances": "order"], "is neither a number nor service=number"),
        (["instances": "order=two"], "'two' is not a number of instances"),
        (["instances": "order=1,order=2"], "'order' is given twice"),
        (["instances": "gateway=2"], "the gateway runs only once"),
        (["instances": "shop=2"], "unknown service 'shop'"),
        (["only": "user", "instances": "order=2"], "'order' is excluded by --only"),
        (["logLevel": "loud"], "--log-level: 'loud' is not a log level; use one of trace"),
        (["cors": "https://a.example,b.example"], "--cors-origins: CORS origins: 'b.example' has no scheme"),
    ])
    func badValuesAreNamed(_ given: [String: String], _ message: String) {
        let flags = RunSettings.Given(
            host: given["host"], port: given["port"], data: given["data"], only: given["only"],
            instances: given["instances"], logLevel: given["logLevel"], corsOrigins: given["cors"])
        let error = #expect(throws: (any Error).self) { try RunSettings(flags: flags, environment: [:]) }
        #expect("\(error.map { "\($0)" } ?? "")".contains(message))
    }

    @Test func originsAreAList() throws {
        let settings = try RunSettings(
            flags: .init(), environment: ["SHOP_CORS_ORIGINS": "https://a.example, http://localhost:3000"])
        #expect(settings.corsOrigins == ["https://a.example", "http://localhost:3000"])
        #expect(try ShopApplication.cors(for: settings.corsOrigins) != nil)
        #expect(try ShopApplication.cors(for: RunSettings(flags: .init(), environment: [:]).corsOrigins) == nil)
    }

    @Test func aBadVariableIsNamedAsTheVariable() {
        let error = #expect(throws: (any Error).self) {
            try RunSettings(flags: .init(), environment: ["SHOP_INSTANCES": "many"])
        }
        #expect("\(error.map { "\($0)" } ?? "")".contains("SHOP_INSTANCES: 'many'"))
    }

    @Test func whatKubernetesSetsForAServiceCalledShopIsLeftAlone() throws {
        let links = [
            "SHOP_PORT": "tcp://10.96.0.12:8080", "SHOP_SERVICE_HOST": "10.96.0.12", "SHOP_SERVICE_PORT": "8080",
            "SHOP_PORT_8080_TCP": "tcp://10.96.0.12:8080", "SHOP_PORT_8080_TCP_ADDR": "10.96.0.12",
        ]
        #expect(try RunSettings(flags: .init(), environment: links) == RunSettings())
        let cluster = try ClusterSettings(flags: .init(), environment: links)
        #expect(cluster.common.port == 8080)
    }

    @Test func variablesAreTakenAsPeopleWriteThem() throws {
        let settings = try RunSettings(
            flags: .init(),
            environment: ["SHOP_PORT": " 9000\n", "SHOP_FAULTS": "yes", "SHOP_HOST": "  ", "SHOP_LOG_LEVEL": "INFO "])
        #expect(settings.port == 9000 && settings.allowsFaults)
        #expect(settings.host == "127.0.0.1" && settings.logLevel == .info)
        for (text, isOn) in [("1", true), ("On", true), ("TRUE", true), ("0", false), ("off", false), ("no", false)] {
            #expect(try RunSettings(flags: .init(), environment: ["SHOP_FAULTS": text]).allowsFaults == isOn)
        }
        let error = #expect(throws: (any Error).self) {
            try RunSettings(flags: .init(), environment: ["SHOP_FAULTS": "maybe"])
        }
        #expect("\(error.map { "\($0)" } ?? "")".contains("SHOP_FAULTS: 'maybe' is neither 1"))
    }

    @Test func aPasswordKeepsItsBlanks() throws {
        let settings = try RunSettings(
            flags: .init(), environment: ["SHOP_ENDPOINTS": " http://127.0.0.1:2379 ", "SHOP_USER": "root: x "])
        #expect(settings.controlPlane?.endpoints == ["http://127.0.0.1:2379"])
        #expect(settings.controlPlane?.user?.password == " x ")
    }
}
