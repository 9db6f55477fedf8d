import ApusCoordination
import ApusHTTP
import ApusPrimitives
import NIOCore
import Testing

@testable import ApusGateway

@Suite struct RequestHeadTests {
    private func parse(_ text: String, settings: GatewaySettings = GatewaySettings()) -> Result<
        RequestHead, RequestFault
    > {
        var head = RequestHead()
        do throws(RequestFault) {
            try head.parse(ByteBuffer(string: text), within: settings.headLimits)
            return .success(head)
        } catch {
            return .failure(error)
        }
    }

    private func fault(_ text: String) -> RequestFault? {
        if case .failure(let fault) = parse(text) { return fault }
        return nil
    }

    @Test(arguments: [
        ("GET\r\n\r\n", RequestFault.malformedRequestLine),
        ("GET /\r\n\r\n", .malformedRequestLine),
        ("GET  / HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        (" GET / HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET / HTTP/1.1 \r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET /a b HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET /a\u{7F} HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET /#f HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("G@T / HTTP/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET / http/1.1\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET / HTTP/1.11\r\nHost: a\r\n\r\n", .malformedRequestLine),
        ("GET / HTTP/2.0\r\nHost: a\r\n\r\n", .unsupportedVersion),
        ("PRI * HTTP/2.0\r\n\r\n", .unsupportedVersion),
        ("GET / HTTP/0.9\r\nHost: a\r\n\r\n", .unsupportedVersion),
        ("GET a HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("GET * HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("GET ftp://a/ HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("GET http:/// HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("GET http://u:p@a/ HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("CONNECT a:80 HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n", .upgradeRefused),
        ("TRACE / HTTP/1.1\r\nHost: a\r\n\r\n", .methodRefused),
        ("GET / HTTP/1.1\r\n\r\n", .missingHost),
        ("GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n", .repeatedHost),
        ("GET / HTTP/1.0\r\nHost: a\r\nHost: b\r\n\r\n", .repeatedHost),
        ("GET / HTTP/1.1\r\nHost:\r\nHost: a\r\n\r\n", .repeatedHost),
        ("GET / HTTP/1.1\r\nHost: :80\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: a:b\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: ::1\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: [::1\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: [::1]a\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: []\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: u@a\r\n\r\n", .badHost),
        ("GET http://a/ HTTP/1.1\r\n\r\n", .missingHost),
        ("GET http://a:b/ HTTP/1.1\r\nHost: a\r\n\r\n", .badTarget),
        ("GET / HTTP/1.1\r\nHost: a, b\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost: a/b\r\n\r\n", .badHost),
        ("GET / HTTP/1.1\r\nHost : a\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\n Host: a\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\nHost: a\r\nX: 1\r\n folded\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\nHost: a\r\nX: a\rb\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\nHost: a\r\nX: \0\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\nHost: a\r\n: a\r\n\r\n", .malformedField),
        ("GET / HTTP/1.1\r\nHost: a\r\nnothing\r\n\r\n", .malformedField),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", .lengthAndEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n", .lengthAndEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", .repeatedContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n", .repeatedContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1, 1\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: -1\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0x1\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length:\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999999999999\r\n\r\n", .badContentLength),
        ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip\r\n\r\n", .unsupportedEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", .unsupportedEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked, chunked\r\n\r\n", .unsupportedEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: xchunked\r\n\r\n", .unsupportedEncoding),
        (
            "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n",
            .unsupportedEncoding
        ),
        ("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", .unsupportedEncoding),
        ("POST / HTTP/1.1\r\nHost: a\r\nExpect: 200-ok\r\nContent-Length: 1\r\n\r\n", .unmetExpectation),
    ])
    func `an ambiguous head is rejected`(text: String, expected: RequestFault) {
        #expect(fault(text) == expected, "\(text.debugDescription)")
    }

    @Test func `the limits are enforced`() {
        var settings = GatewaySettings()
        settings.maxTargetBytes = 8
        settings.maxHeaderFields = 2
        let long = parse("GET /1234567 HTTP/1.1\r\nHost: a\r\n\r\n", settings: settings)
        #expect(throws: Never.self) { try long.get() }
        #expect(throws: RequestFault.targetTooLong) {
            try parse("GET /12345678 HTTP/1.1\r\nHost: a\r\n\r\n", settings: settings).get()
        }
        #expect(throws: Never.self) { try parse("GET / HTTP/1.1\r\nHost: a\r\nB: 1\r\n\r\n", settings: settings).get() }
        #expect(throws: RequestFault.tooManyFields) {
            try parse("GET / HTTP/1.1\r\nHost: a\r\nB: 1\r\nC: 1\r\n\r\n", settings: settings).get()
        }
    }

    @Test func `a head exposes the parsed fields`() throws {
        let head = try parse(
            "POST /a/b?c=d HTTP/1.1\r\nHost: shop:8080\r\nContent-Length: 12\r\nExpect: 100-Continue\r\n"
                + "Idempotency-Key: k\r\napus-timeout-ms: 250\r\nConnection: close\r\n\r\n"
        ).get()
        #expect(head.method == .post)
        #expect(head.body == .bytes(12))
        #expect(head.expectsContinue)
        #expect(head.hasIdempotencyKey)
        #expect(head.isRepeatable(honouringKey: true))
        #expect(!head.isRepeatable(honouringKey: false))
        #expect(head.timeoutMilliseconds == 250)
        #expect(!head.keepAlive)
        #expect(text(head, head.path) == "/a/b")
        #expect(text(head, head.target) == "/a/b?c=d")
    }

    @Test func `the Connection header decides about keep-alive`() throws {
        func keepAlive(_ version: String, _ connection: String) throws -> Bool {
            try parse("GET / HTTP/\(version)\r\nHost: a\r\n\(connection)\r\n").get().keepAlive
        }
        #expect(try keepAlive("1.1", ""))
        #expect(try !keepAlive("1.0", ""))
        #expect(try keepAlive("1.0", "Connection: Keep-Alive\r\n"))
        #expect(try !keepAlive("1.1", "Connection: x, CLOSE\r\n"))
        #expect(try !keepAlive("1.0", "Connection: keep-alive\r\nConnection: close\r\n"))
    }

    @Test func `headers that Connection names are not forwarded`() throws {
        let head = try parse(
            "GET /a HTTP/1.1\r\nHost: a\r\nX-Secret: 1\r\nX-Kept: 2\r\nTE: trailers\r\nIdempotency-Key: k\r\n"
                + "Connection: x-secret, te, host, idempotency-key, content-length\r\nKeep-Alive: 5\r\n"
                + "Proxy-Authorization: x\r\nUpgrade: h2c\r\nHTTP2-Settings: x\r\n\r\n"
        ).get()
        #expect(!head.hasIdempotencyKey)
        let written = write(head)
        #expect(
            written == [
                "GET /a HTTP/1.1", "x-forwarded-host: a", "Host: a", "X-Kept: 2", "x-forwarded-for: 10.0.0.1",
                "x-forwarded-proto: http", "apus-timeout-ms: 900", "via: 1.1 apus",
            ])
    }

    @Test func anAbsoluteURLStandsInForHost() throws {
        let head = try parse("GET http://real:81?q HTTP/1.1\r\nHost: other\r\n\r\n").get()
        #expect(write(head).prefix(3) == ["GET /?q HTTP/1.1", "host: real:81", "x-forwarded-host: real:81"])
        let path = try parse("GET HTTP://real/x/y?q HTTP/1.1\r\nHost: other\r\n\r\n").get()
        #expect(text(path, path.path) == "/x/y")
    }

    @Test(arguments: ["a", "a:", "a:80", "[::1]", "[::1]:80", "a_b.example.", "10.0.0.1"])
    func aHostMayHaveAPort(host: String) throws {
        #expect(write(try parse("GET / HTTP/1.1\r\nHost: \(host)\r\n\r\n").get()).contains("Host: \(host)"))
    }

    @Test func anEmptyHostIsAsGoodAsNone() throws {
        for head in [
            "GET /a HTTP/1.1\r\nHost:\r\n\r\n", "GET /a HTTP/1.0\r\nHost: \r\n\r\n", "GET /a HTTP/1.0\r\n\r\n",
        ] {
            let written = write(try parse(head).get())
            #expect(written.prefix(2) == ["GET /a HTTP/1.1", "host: one:1"])
            #expect(!written.contains { $0.lowercased().hasPrefix("x-forwarded-host") })
        }
        let absolute = write(try parse("GET http://real/ HTTP/1.1\r\nHost:\r\n\r\n").get())
        #expect(absolute.filter { $0.lowercased().hasPrefix("host") } == ["host: real"])
    }

    @Test func optionsOfAURLWithoutAPathAskAboutTheServer() throws {
        #expect(try parse("OPTIONS http://a HTTP/1.1\r\nHost: a\r\n\r\n").get().isAsterisk)
        #expect(try !parse("OPTIONS http://a/ HTTP/1.1\r\nHost: a\r\n\r\n").get().isAsterisk)
        #expect(try !parse("OPTIONS http://a?b HTTP/1.1\r\nHost: a\r\n\r\n").get().isAsterisk)
    }

    @Test(arguments: [
        ("OPTIONS", "7", "6"), ("OPTIONS", "1", "0"), ("OPTIONS", "99999999999999999999", "2147483646"),
        ("OPTIONS", "x", "x"), ("GET", "7", "7"),
    ])
    func `each proxy decrements Max-Forwards`(method: String, received: String, sent: String) throws {
        let head = try parse("\(method) /a HTTP/1.1\r\nHost: a\r\nMax-Forwards: \(received)\r\n\r\n").get()
        let fields = write(head).map { $0.lowercased() }.filter { $0.hasPrefix("max-forwards") }
        #expect(fields == ["max-forwards: \(sent)"])
    }

    /// Fields whose value is a list may hold it in several lines, with blanks and empty elements, in any case.
    @Test func `a list header is parsed however it is written`() throws {
        let head = try parse(
            "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: , 100-Continue ,\r\nExpect: 100-continue\r\n"
                + "Connection: ,\r\nConnection:\tx-a ,, CLOSE\r\nX-A: 1\r\n\r\n"
        ).get()
        #expect(head.expectsContinue)
        #expect(!head.keepAlive)
        #expect(!write(head).contains("X-A: 1"))
        #expect(fault("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue, x\r\n\r\n") == .unmetExpectation)
    }

    @Test func `only a real offer of an upgrade is passed on, and never h2c`() throws {
        func upgrades(_ version: String, _ connection: String) throws -> [String] {
            let text = "GET / HTTP/\(version)\r\nHost: a\r\nUpgrade: h2c, WebSocket\r\n\(connection)\r\n"
            return write(try parse(text).get()).filter { $0.lowercased().hasPrefix("upgrade") }
        }
        #expect(try upgrades("1.1", "Connection: keep-alive, Upgrade\r\n") == ["upgrade: websocket"])
        #expect(try upgrades("1.1", "").isEmpty)
        #expect(try upgrades("1.0", "Connection: Upgrade\r\n").isEmpty)
    }

    @Test func `the forwarding headers of an untrusted client are replaced`() throws {
        let text =
            "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 6.6.6.6\r\nForwarded: for=6.6.6.6\r\nX-Real-IP: 6\r\n\r\n"
        let head = try parse(text).get()
        #expect(!write(head).contains { $0.contains("6.6.6.6") })
        #expect(write(head, trusts: true).contains("X-Forwarded-For: 6.6.6.6"))
    }

    @Test func `an untrusted client cannot set its priority`() throws {
        let head = try parse("GET / HTTP/1.1\r\nHost: a\r\nApus-Priority: critical\r\n\r\n").get()
        #expect(!write(head).contains { $0.lowercased().hasPrefix("apus-priority") })
        #expect(write(head, trusts: true).contains("Apus-Priority: critical"))
    }

    @Test func `the forwarding headers of a trusted proxy are kept`() throws {
        let head = try parse(
            "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: shop\r\n\r\n"
        ).get()
        func all(_ name: String, trusts: Bool) -> [String] {
            write(head, trusts: trusts).filter { $0.lowercased().hasPrefix(name) }
        }
        #expect(all("x-forwarded-proto", trusts: true) == ["X-Forwarded-Proto: https"])
        #expect(all("x-forwarded-host", trusts: true) == ["X-Forwarded-Host: shop"])
        #expect(all("x-forwarded-proto", trusts: false) == ["x-forwarded-proto: http"])
        #expect(all("x-forwarded-host", trusts: false) == ["x-forwarded-host: a"])
    }

    @Test func aHostThatIsAnAddressIsWrittenAsOne() {
        func authority(_ host: String) -> String {
            Endpoint(UpstreamTarget(instance: ServiceInstance(service: "a", id: "a", host: host, port: 80))).authority
        }
        #expect(authority("10.0.0.1") == "10.0.0.1:80")
        #expect(authority("::1") == "[::1]:80")
    }

    @Test(arguments: [
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", true),
        ("cc-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more", true),
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more", false),
        ("ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", false),
        ("00-00000000000000000000000000000000-00f067aa0ba902b7-01", false),
        ("00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01", false),
        ("00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01", false),
        ("00-4bf92f3577b34da6a3ce929d0e0e4736_00f067aa0ba902b7-01", false),
        ("", false),
    ])
    func onlyAValidTraceIsPassedOn(traceparent: String, valid: Bool) throws {
        let head = try parse("GET / HTTP/1.1\r\nHost: a\r\ntraceparent: \(traceparent)\r\ntracestate: x=1\r\n\r\n")
            .get()
        #expect(head.hasTraceparent == valid)
        #expect(write(head).contains("tracestate: x=1") == valid)
    }

    @Test func everyCharacterIsInItsClass() {
        let token = Set(
            "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ".utf8)
        for byte in UInt8.min...UInt8.max {
            #expect(ASCII.isToken(byte) == token.contains(byte))
            #expect(ASCII.isFieldValue(byte) == (byte == 9 || byte >= 32 && byte != 127))
        }
    }

    /// However a request is truncated, duplicated or changed, parsing yields a head or a fault. An accepted head is
    /// written out in a form that is accepted again with the same meaning.
    @Test func `the parser survives any damage`() throws {
        var random = SeededRandom(seed: 11)
        let seeds = [
            "POST /a/b?c=d HTTP/1.1\r\nHost: shop:8080\r\nContent-Length: 12\r\nConnection: x-a, close\r\nX-A: 1\r\n\r\n",
            "GET http://a/b HTTP/1.0\r\nTransfer-Encoding: chunked\r\nTE: x\r\nHost: b\r\nExpect: 100-continue\r\n\r\n",
        ].map { Array($0.utf8) }
        var passed = 0
        for _ in 0..<20_000 {
            var bytes = seeds.randomElement(using: &random) ?? []
            for _ in 0..<Int.random(in: 0...4, using: &random) {
                let index = Int.random(in: 0..<bytes.count, using: &random)
                switch Int.random(in: 0..<4, using: &random) {
                case 0: bytes[index] = UInt8.random(in: 0...255, using: &random)
                case 1: bytes.remove(at: index)
                case 2: bytes.insert(bytes[index], at: index)
                default: bytes.insert(contentsOf: bytes[index...].prefix(9), at: index)
                }
            }
            bytes += Array("\r\n\r\n".utf8)
            var scanner = HeadScanner()
            guard case .complete(let length) = bytes.withUnsafeBytes({ scanner.scan($0) }), length > 4 else { continue }
            guard case .success(let head) = parse(String(decoding: bytes[..<length], as: UTF8.self)) else { continue }
            passed += 1
            let again = try parse(write(head).joined(separator: "\r\n") + "\r\n\r\n").get()
            #expect(again.method == head.method)
            #expect(again.body == head.body)
        }
        #expect(passed > 1000)
    }

    @Test func theEndOfAHeadIsFoundHoweverItArrives() {
        let text = Array("GET / HTTP/1.1\r\nHost: a\r\n\r\nrest".utf8)
        for cut in 0..<text.count {
            var scanner = HeadScanner()
            let first = text[..<cut].withUnsafeBytes { scanner.scan($0) }
            if first == .more {
                #expect(text.withUnsafeBytes { scanner.scan($0) } == .complete(text.count - 4))
            } else {
                #expect(first == .complete(text.count - 4))
            }
        }
        var scanner = HeadScanner()
        #expect(Array("GET / HTTP/1.1\n\n".utf8).withUnsafeBytes { scanner.scan($0) } == .bareLineFeed)
    }

    /// Values are scanned eight bytes at a time.
    @Test func `a control character is rejected at every position of a value, and no other byte is`() {
        for byte in UInt8.min...UInt8.max {
            for position in 0..<20 {
                var value = [UInt8](repeating: UInt8(ascii: "a"), count: 20)
                value[position] = byte
                let bytes = ByteBuffer(bytes: "GET / HTTP/1.1\r\nHost: a\r\nX: ".utf8 + value + "\r\n\r\n".utf8)
                var head = RequestHead()
                let isAccepted = (try? head.parse(bytes, within: (targetBytes: 100, fields: 10))) != nil
                #expect(isAccepted == (byte == 9 || byte >= 32 && byte != 127), "\(byte) at \(position)")
            }
        }
    }

    private func write(_ head: RequestHead, trusts: Bool = false) -> [String] {
        var out = ByteBuffer()
        let facts = ForwardedFacts(
            clientAddress: "10.0.0.1", via: "apus", trustsForwarded: trusts, instanceAuthority: "one:1",
            timeLeft: 900, traceparent: nil)
        HeadWriter.write(to: &out) { head.write(to: &$0, facts) }
        return String(buffer: out).split(separator: "\r\n").map(String.init)
    }

    private func text(_ head: RequestHead, _ span: Span) -> String {
        String(buffer: head.bytes.getSlice(at: Int(span.start), length: span.count) ?? ByteBuffer())
    }
}
