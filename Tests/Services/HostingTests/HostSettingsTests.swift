import ApusHosting
import ApusResilience
import Configuration
import Logging
import Testing

@Suite struct HostSettingsTests {
    private func settings(_ values: [AbsoluteConfigKey: ConfigValue]) -> HostSettings {
        HostSettings(ConfigReader(provider: InMemoryProvider(values: values)))
    }

    @Test func `configured values apply, and the others keep their defaults`() {
        let settings = settings([
            "port": "8081", "rpcPort": "9090", "advertisedHost": "a.example", "maxBodyBytes": "2048",
            "requestTimeoutSeconds": "2.5",
            "leaseTTLSeconds": "3", "logLevel": "debug",
        ])
        #expect(settings.port == 8081 && settings.rpcPort == 9090)
        #expect(settings.advertisedHost == "a.example")
        #expect(settings.maxBodyBytes == 2048)
        #expect(settings.requestTimeout == .milliseconds(2500))
        #expect(settings.leaseTTLSeconds == 3)
        #expect(settings.logLevel == .debug)
        #expect(settings.maxHeaderBytes == HostSettings().maxHeaderBytes)
        #expect(settings.warnings.isEmpty)
        #expect(HostSettings(environment: ["APUS_RPC_PORT": "9090"]).rpcPort == 9090)
        #expect(HostSettings(environment: [:]).rpcPort == nil)
    }

    @Test(arguments: [
        ("port", "70000"), ("port", "http"), ("maxBodyBytes", "-1"), ("maxConcurrentRequests", "0"),
        ("maxConcurrentRequests", "100001"), ("minConcurrentRequests", "0"), ("maxRequestsPerSecond", "0"),
        ("maxRequestBurst", "many"), ("maxWaitingRequests", "-1"), ("maxWaitingRequests", "1000001"),
        ("requestTimeoutSeconds", "-2"), ("requestTimeoutSeconds", "nan"), ("leaseTTLSeconds", "0"),
        ("logLevel", "loud"),
    ])
    func `an invalid value is reported, and the default applies`(key: String, value: String) {
        let settings = settings([AbsoluteConfigKey([key]): ConfigValue(stringLiteral: value)])
        #expect(settings.warnings.count == 1)
        #expect(settings.warnings.first?.contains(key) == true)
        #expect(settings.warnings.first?.contains(value) == true)
        let standard = HostSettings()
        #expect(settings.port == standard.port && settings.maxBodyBytes == standard.maxBodyBytes)
        #expect(settings.requestTimeout == standard.requestTimeout && settings.logLevel == standard.logLevel)
    }

    @Test func `a rate limit is set by its requests a second and its burst`() {
        let settings = settings(["maxRequestsPerSecond": "50", "maxRequestBurst": "75"])
        #expect(settings.rateLimit == RateLimiter.Configuration(permits: 50, per: .seconds(1), burst: 75))
        #expect(settings.admission.rateLimit == settings.rateLimit)
        #expect(self.settings(["maxRequestBurst": "75"]).rateLimit == nil)
    }

    @Test func `the limit adapts between its bounds, and is fixed if they are equal`() {
        let standard = HostSettings().admission.loadShedding
        #expect(standard?.minimumLimit == 64 && standard?.initialLimit == 256 && standard?.maximumLimit == 256)
        let small = settings(["maxConcurrentRequests": "8"]).admission.loadShedding
        #expect(small?.minimumLimit == 8 && small?.maximumLimit == 8)
    }

    @Test func `a host has no queue by default, and a queue removes the limit from its policy`() {
        #expect(HostSettings().maxWaitingRequests == 0)
        let queued = HostSettings(environment: ["APUS_MAX_WAITING_REQUESTS": "9", "APUS_MAX_REQUESTS_PER_SECOND": "5"])
        #expect(queued.maxWaitingRequests == 9)
        #expect(queued.admission.loadShedding == nil && queued.admission.rateLimit != nil)
    }

    @Test func `variables are parsed leniently`() {
        let settings = HostSettings(environment: [
            "APUS_PORT": " 8080", "APUS_HOST": "0.0.0.0\n", "APUS_ZONE": "", "APUS_MAX_BODY_BYTES": "  ",
            "APUS_REQUEST_TIMEOUT_SECONDS": "2.5 ", "APUS_LEASE_TTL_SECONDS": "7", "APUS_LOG_LEVEL": "WARNING",
        ])
        #expect(settings.port == 8080 && settings.host == "0.0.0.0" && settings.zone == nil)
        #expect(settings.maxBodyBytes == HostSettings().maxBodyBytes)
        #expect(settings.requestTimeout == .milliseconds(2500) && settings.leaseTTLSeconds == 7)
        #expect(settings.logLevel == .warning && settings.warnings.isEmpty)
    }

    @Test func `the variables that Kubernetes sets for a service of the same name are ignored`() {
        let settings = HostSettings(environment: [
            "APUS_PORT": "tcp://10.96.0.12:8080", "APUS_SERVICE_HOST": "10.96.0.12", "APUS_SERVICE_PORT": "8080",
            "APUS_PORT_8080_TCP": "tcp://10.96.0.12:8080", "APUS_PORT_8080_TCP_PROTO": "tcp",
            "APUS_PORT_8080_TCP_PORT": "8080", "APUS_PORT_8080_TCP_ADDR": "10.96.0.12", "APUS_ZONE": "a",
        ])
        #expect(settings.port == 0 && settings.host == "127.0.0.1" && settings.zone == "a")
        #expect(settings.warnings.isEmpty)
        let provider = EnvironmentVariablesProvider(environmentVariables: ["SHOP_PORT": "tcp://10.96.0.12:8080"])
        let own = HostSettings(ConfigReader(provider: provider).scoped(to: "shop"))
        #expect(own.port == 0 && own.warnings.isEmpty)
    }

    @Test func `an invalid variable is reported with its value and the expected form`() {
        let settings = HostSettings(environment: ["APUS_MAX_BODY_BYTES": "1MiB", "APUS_LOG_LEVEL": "loud"])
        #expect(settings.warnings.count == 2)
        #expect(
            settings.warnings.first?.contains(#"APUS_MAX_BODY_BYTES: "1MiB" is not a whole number"#) == true)
        #expect(settings.warnings.last?.contains("APUS_LOG_LEVEL") == true)
        #expect(settings.warnings.last?.contains("trace, debug, info") == true)
    }
}
