import Testing

@testable import ApusRedis

struct RedisAddressTests {
    @Test func `URLs are read as other clients read them`() throws {
        let full = try RedisAddress(
            "\u{FEFF} REDISS://ada:p%40ss:w@rd@[::1]:7000, b/2?protocol=2&ssl_ca_certs=/a%20b\r\n")
        #expect(full.seeds.map(\.description) == ["[::1]:7000", "b:6379"])
        #expect(
            [full.login.user, full.login.password, full.tls?.files["ssl_ca_certs"]] == ["ada", "p@ss:w@rd", "/a b"])
        #expect(full.database == 2 && full.tls != nil && !full.speaksRESP3)
        #expect(
            try ["redis://:secret@h", "redis://secret@h/"].map { try RedisAddress($0).login.password } == [
                "secret", "secret",
            ])
        let sentinel = try RedisAddress("redis+sentinel://a,b:1/my%20main/3?sentinel_password=x")
        #expect(sentinel.seeds.map(\.port) == [26_379, 1] && sentinel.service == "my main" && sentinel.database == 3)
        #expect(try RedisAddress("unix://:x@/run/redis.sock?db=1").seeds.map(\.description) == ["/run/redis.sock"])
    }

    @Test(arguments: [
        ("valkey://ada:pw@h:1/2", "h:1 ada pw 2 plain"), ("VALKEYS://:pw@h", "h:6379 - pw 0 tls"),
        ("valkeys+sentinel://h/main/1", "h:26379 - - 1 tls"), ("valkey+unix:///s", "/s - - 0 plain"),
        ("unix:/run/s?db=2&password=a+b%2B", "/run/s - a b+ 2 plain"), ("redis://", "localhost:6379 - - 0 plain"),
        ("redis://:pw@:7000/1?db=3", "localhost:7000 - pw 3 plain"), ("redis://:100%@h", "h:6379 - 100% 0 plain"),
        ("redis://h?username=ada&password=pw", "h:6379 ada pw 0 plain"),
        ("redis://ada@h?password=pw", "h:6379 ada pw 0 plain"), ("redis://ada:@h?password=pw", "h:6379 ada pw 0 plain"),
        ("redis://ada:pw@h?username=x&password=y", "h:6379 ada pw 0 plain"),
        ("redis://h:6380?ssl_cert_reqs=CERT_REQUIRED&ssl=True", "h:6380 - - 0 tls"),
        ("redis://h?family=0&decode_responses=True&health_check_interval=30&db=&ssl=false", "h:6379 - - 0 plain"),
    ])
    func `the URLs of providers, redis-py and valkey-py are accepted`(url: String, expected: String) throws {
        let address = try RedisAddress(url)
        let login = "\(address.login.user ?? "-") \(address.login.password ?? "-")"
        #expect("\(address.seeds[0]) \(login) \(address.database) \(address.tls == nil ? "plain" : "tls")" == expected)
    }

    @Test func `the limits in a URL take precedence over the settings`() throws {
        let redis = try client("redis://h?socket_timeout=2.5&socket_connect_timeout=1&max_connections=7")
        #expect(redis.settings.timeout == .milliseconds(2_500) && redis.settings.maxExclusiveConnections == 7)
        #expect(redis.topology.dialer.address.connectTimeout == .seconds(1))
    }

    @Test(arguments: [
        ("localhost:6379", "expected redis://"), ("http://:hunter2@h", "expected redis://"),
        ("redis://a,", "host:port"),
        ("redis://:hunter2@h:99999", "1 to 65535"), ("redis://h:x", "host:port"), ("redis://h/one", "database"),
        ("redis://:hun/ter2@h", "percent-encode"), ("redis://:hunter2#@h", "percent-encode"),
        ("redis://:hunter2%FF@h", "%25"),
        ("redis://u:hunter2?x@h", "percent-encode"), ("redis://h?pasword=hunter2", "'pasword'"),
        ("rediss://h?ssl_cert_reqs=no", "none, optional or required"), ("rediss://h?ssl=0", "contradicts"),
        ("rediss://h?ssl_check_hostname=maybe", "true or false"), ("rediss://h?ssl_password=hunter2", "openssl pkey"),
        ("rediss://h?ssl_min_version=1", "771"), ("rediss://h?ssl_ca_data=x", "has no certificate"),
        ("rediss://h?ssl_validate_ocsp=1", "not supported"), ("redis://h?socket_timeout=inf", "seconds"),
        ("redis://h?protocol=4", "2 or 3"),
        ("redis://h?ssl_ca_certs=a", "with rediss"), ("redis+sentinel://h", "name the primary"), ("unix://h", "a path"),
        ("rediss://h?ssl_ca_certs=/no/such/file", "/no/such/file"),
    ])
    func `an invalid URL is rejected with the reason, and without its password`(url: String, reason: String) {
        let error = #expect(throws: RedisError.self) { try RedisClient(url: url) }
        #expect(error?.code == .invalid && error?.message.contains(reason) == true, "\(String(describing: error))")
        #expect(error?.message.contains("ter2") == false)
    }
}
