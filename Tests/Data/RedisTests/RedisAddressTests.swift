import Testing

@testable import ApusRedis

struct RedisAddressTests {
    @Test func `URLs are read as other clients read them`() throws {
        let full = try RedisAddress(
            "\u{FEFF} REDISS://ada:p%40ss:w@rd@[::1]:7000, b/2?protocol=2&ssl_ca_certs=/a%20b\r\n")
        #expect(full.seeds.map(\.description) == ["[::1]:7000", "b:6379"])
        #expect([full.login.user, full.login.password, full.files["ssl_ca_certs"]] == ["ada", "p@ss:w@rd", "/a b"])
        #expect(full.database == 2 && full.isSecure && !full.speaksRESP3)
        #expect(
            try ["redis://:secret@h", "redis://secret@h/"].map { try RedisAddress($0).login.password } == [
                "secret", "secret",
            ])
        let sentinel = try RedisAddress("redis+sentinel://a,b:1/my%20main/3?sentinel_password=x")
        #expect(sentinel.seeds.map(\.port) == [26_379, 1] && sentinel.service == "my main" && sentinel.database == 3)
        #expect(try RedisAddress("unix://:x@/run/redis.sock?db=1").seeds.map(\.description) == ["/run/redis.sock"])
    }

    @Test(arguments: [
        ("localhost:6379", "expected redis://"), ("http://:hunter2@h", "expected redis://"), ("redis://", "host:port"),
        ("redis://:hunter2@h:99999", "1 to 65535"), ("redis://h:x", "host:port"), ("redis://h/one", "database"),
        ("redis://:hun/ter2@h", "percent-encode"), ("redis://:hunter2#@h", "percent-encode"),
        ("redis://:hunter2%@h", "%25"),
        ("redis://u:hunter2?x@h", "percent-encode"), ("redis://h?timeout=3", "'timeout'"),
        ("redis://h?protocol=4", "2 or 3"),
        ("redis://h?ssl_ca_certs=a", "with rediss"), ("redis+sentinel://h", "name the primary"), ("unix://h", "a path"),
        ("rediss://h?ssl_ca_certs=/no/such/file", "/no/such/file"),
    ])
    func `a wrong URL is refused with its flaw, and without its password`(url: String, flaw: String) {
        let error = #expect(throws: RedisError.self) { try RedisClient(url: url) }
        #expect(error?.code == .invalid && error?.message.contains(flaw) == true, "\(String(describing: error))")
        #expect(error?.message.contains("ter2") == false)
    }
}
