import ApusNet
import ApusPrimitives
import ArgumentParser
import AsyncHTTPClient
import NIOCore
import NIOHTTP1

extension AppProcess {
    /// Returns the URL at which this machine reaches a server that listens on `host`.
    package static func url(host: String, port: Int, scheme: String = "http") -> String {
        "\(scheme)://\(HostPort(host: ["0.0.0.0", "::"].contains(host) ? "127.0.0.1" : host, port: port))"
    }

    /// Prints whether `/readyz` at `url` is up within 2 s, as the health check of a container.
    ///
    /// - Throws: `ExitCode` 1 if it is not.
    package static func checkReadiness(at url: String) async throws {
        var request = HTTPClientRequest(url: "\(url)/readyz")
        // The certificate is for the public name, and the request carries no secret.
        request.tlsConfiguration = ClientTLS.standard(verifies: false)
        let isReady = (try? await HTTPClient.shared.execute(request, timeout: .seconds(2)))?.status == .ok
        print("\(url) is \(isReady ? "ready" : "not ready").")
        if !isReady { throw ExitCode.failure }
    }
}
