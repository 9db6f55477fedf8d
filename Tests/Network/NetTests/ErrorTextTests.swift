import ApusNet
import ApusPrimitives
import AsyncHTTPClient
import Foundation
import NIOCore
import NIOPosix
import NIOSSL
import TestSupport
import Testing

/// The errors come from the libraries themselves, so that a change in their types fails here.
struct ErrorTextTests {
    private func failure(_ body: () async throws -> Void) async throws -> any Error {
        try #require(await #expect(throws: (any Error).self) { try await body() })
    }

    @Test func `addresses are written as users write them`() throws {
        #expect(try SocketAddress(ipAddress: "127.0.0.1", port: 80).text == "127.0.0.1:80")
        #expect(try SocketAddress(ipAddress: "::1", port: 80).text == "[::1]:80")
        #expect(try SocketAddress(unixDomainSocketPath: "/run/a.sock").text == "/run/a.sock")
    }

    @Test func `a busy port and a closed one`() async throws {
        let server = try await Listener.bootstrap { _ in }.bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        let (busy, closed) = (try #require(server.localAddress?.port), try await freePorts(1)[0])
        let bind = try await failure {
            _ = try await Listener.bootstrap { _ in }.bind(host: "127.0.0.1", port: busy).get()
        }
        #expect(ErrorText.describe(bind) == "Address already in use")
        let named = IOError(errnoCode: EADDRINUSE, reason: "cannot listen on [::1]:80")
        #expect(ErrorText.describe(named) == "cannot listen on [::1]:80: Address already in use")
        #expect(ErrorText.reason(IOError(errnoCode: EACCES, reason: "open")) == "Permission denied")
        for host in ["127.0.0.1", "localhost"] {
            let connect = try await failure {
                _ = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(
                    host: host, port: closed
                ).get()
            }
            #expect(ErrorText.describe(connect) == "cannot connect to \(host):\(closed): Connection refused")
            #expect(ErrorText.reason(connect) == "Connection refused")
        }
    }

    @Test func `a name that cannot be resolved`() async throws {
        // The resolver rejects the empty name without a query.
        let error = try await failure { _ = try SocketAddress.makeAddressResolvingHost("", port: 80) }
        #expect(ErrorText.describe(error) == "cannot resolve : \(ErrorText.reason(error))")
    }

    @Test func `a certificate that is not trusted, and a server without TLS`() async throws {
        let context = try NIOSSLContext(configuration: TestCertificates.forServer(asksClients: false))
        let cases: [(Listener.Serve, String)] = [
            (
                { try $0.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: context)) },
                "the peer's certificate is not trusted (CERTIFICATE_VERIFY_FAILED)"
            ),
            (
                { $0.writeAndFlush(ByteBuffer(string: "220 mail ready\r\n"), promise: nil) },
                "the peer does not speak TLS (WRONG_VERSION_NUMBER)"
            ),
        ]
        let tls = try TestCertificates.forClient(trusts: TestCertificates.stranger)
        let client = HTTPClient.make { $0.tlsConfiguration = tls }
        for (serve, reason) in cases {
            let server = try await Listener.bootstrap(serve: serve).bind(host: "127.0.0.1", port: 0).get()
            defer { server.close(promise: nil) }
            let request = HTTPClientRequest(url: "https://127.0.0.1:\(server.localAddress?.port ?? 0)")
            let error = try await failure { _ = try await client.execute(request, timeout: .seconds(120)) }
            #expect(ErrorText.describe(error) == "the TLS handshake failed: \(reason)")
        }
        try await client.shutdown()
    }

    @Test func `a missing file, and a directory below a file`() async throws {
        let directory = try TemporaryDirectory()
        let (file, below) = (directory.file("a"), directory.file("a/b"))
        let missing = try await failure { _ = try Data(contentsOf: URL(filePath: file)) }
        #expect(ErrorText.describe(missing) == "\(file): No such file or directory")
        try Data().write(to: URL(filePath: file))
        let create = try await failure {
            try FileManager.default.createDirectory(atPath: below, withIntermediateDirectories: true)
        }
        #expect(ErrorText.describe(create) == "\(below): Not a directory")
        #expect(ErrorText.reason(create) == "Not a directory")
    }

    @Test func `errors without an address`() {
        let cases: [(any Error, String)] = [
            (CancellationError(), "the operation was cancelled"), (ChannelError.eof, "the connection was closed"),
            (HTTPClientError.deadlineExceeded, "no response in time"), (HTTPClientError.invalidURL, "invalid URL"),
            (HTTPClientError.invalidHeaderFieldValues(["secret"]), "invalid header field values"),
            (NIOTooManyBytesError(maxBytes: 1), "the body is too long"),
            (NIOSSLExtraError.failedToValidateHostname, "the peer's certificate is for another name"),
        ]
        for (error, text) in cases { #expect(ErrorText.describe(error) == text) }
    }

    @Test func `other errors keep their description, whatever it quotes`() {
        struct Own: Error, CustomStringConvertible {
            let description = "a user wrote CancellationError() and HTTPClientError.invalidURL"
        }
        #expect(ErrorText.describe(Own()) == Own().description)
        #expect(ErrorText.reason(Own()) == Own().description)
    }

    @Test func `durations have three digits`() {
        let cases: [(Duration, String)] = [
            (.zero, "0 ms"), (.microseconds(250), "0.25 ms"), (.nanoseconds(14_378_220), "14.4 ms"),
            (.microseconds(999_900), "1 s"), (.nanoseconds(1_791_887_168), "1.79 s"), (.seconds(-30), "-30 s"),
            (.milliseconds(3_600_400), "3600 s"),
        ]
        for (duration, text) in cases { #expect(DurationText.rounded(duration) == text) }
    }
}
