import ApusApp
import ApusChannels
import ApusHTTP
import ApusPrimitives
import ArgumentParser
import NIOCore
import NIOPosix

/// A pool of connections to the gateways of a shop.
final class BenchClient: Sendable {
    struct Address: Sendable, CustomStringConvertible {
        let host: String
        let port: Int

        var description: String { HostPort(host: host, port: port).description }

        init(_ url: String, from flag: String) throws {
            guard
                let parts = url.wholeMatch(
                    of: /\s*(?:(?i)http:\/\/)?(?:\[([\w:.]+)\]|([\w.\-]+))(?::(\d{1,5}))?\/?\s*/),
                let host = parts.1 ?? parts.2, let port = Int(parts.3 ?? "80"), (1...65_535).contains(port)
            else { throw ValidationError("\(flag): '\(url)' is not an address such as http://127.0.0.1:8080") }
            (self.host, self.port) = (String(host), port)
        }
    }

    private struct Link: Sendable {
        let channel: any NIOCore.Channel
        let connection: NIOLoopBound<HTTP1ClientHandler>
        let host: String
    }

    /// The read timeout, which is longer than the shop takes to respond with a timeout of its own.
    private static let silence = TimeAmount.seconds(30)
    static let retryTimeout = Duration.seconds(60)

    private let addresses: [Address]
    let loop: any EventLoop
    private let permits: ApusChannels.Semaphore
    private let state = Locked((idle: [Link](), cursor: 0))

    init(_ addresses: [Address], connections: Int, on loop: any EventLoop) {
        (self.addresses, self.loop, permits) = (addresses, loop, ApusChannels.Semaphore(permits: connections))
    }

    /// - Parameter headers: complete lines, each ending in CRLF.
    /// - Throws: if no response arrives, in which case the request may still have been executed.
    func send(_ method: String, _ path: String, headers: String = "", body: String = "") async throws -> BenchResponse {
        try await permits.withPermit {
            let link = try await link()
            var bytes = ByteBuffer()
            bytes.reserveCapacity(256 + headers.utf8.count + body.utf8.count)
            for part in [method, " ", path, " HTTP/1.1\r\nHost: ", link.host, "\r\n", headers] {
                bytes.writeString(part)
            }
            if !body.isEmpty {
                bytes.writeString("Content-Type: application/json\r\nContent-Length: \(body.utf8.count)\r\n")
            }
            bytes.writeString("\r\n")
            bytes.writeString(body)
            let response = try await withCheckedThrowingContinuation { [bytes] continuation in
                loop.execute { link.connection.value.send(bytes, on: link.channel, resuming: continuation) }
            }
            state.withLock { $0.idle.append(link) }
            return response
        }
    }

    /// Retries an idempotent request after a 5xx or no response, with the delay that the shop asks for.
    ///
    /// - Parameter onRetry: receives the response, if there was one.
    /// - Throws: `AppError` after `retryTimeout`.
    func retrying(
        _ what: @autoclosure () -> String, onRetry: (BenchResponse?) -> Void = { _ in },
        _ send: () async throws -> BenchResponse
    ) async throws -> BenchResponse {
        let end = TimeSource.continuous.now() + Self.retryTimeout
        while true {
            var (failure, reason) = (BenchResponse?.none, "")
            do {
                let response = try await send()
                guard response.status >= 500 else { return response }
                (failure, reason) = (response, response.text)
            } catch {
                reason = ErrorText.describe(error)
            }
            guard TimeSource.continuous.now() < end else { throw AppError("\(what()): \(reason)") }
            onRetry(failure)
            let asked = failure?["retry_after_seconds"].flatMap(Double.init) ?? 0.1
            // The jitter keeps requests that were rejected together from retrying together.
            try await TimeSource.continuous.sleep(for: .seconds(min(asked, 30) * .random(in: 1..<1.5)))
        }
    }

    private func link() async throws -> Link {
        while let link = state.withLock({ $0.idle.popLast() }) {
            if link.channel.isActive { return link }
        }
        let address = state.withLock { state in
            state.cursor += 1
            return addresses[state.cursor % addresses.count]
        }
        return try await ClientBootstrap(group: loop).connect(host: address.host, port: address.port) { channel in
            channel.eventLoop.makeCompletedFuture {
                let connection = HTTP1ClientHandler()
                try channel.pipeline.syncOperations.addHandlers(IdleStateHandler(allTimeout: Self.silence), connection)
                return Link(
                    channel: channel, connection: NIOLoopBound(connection, eventLoop: channel.eventLoop),
                    host: "\(address)")
            }
        }
    }
}
