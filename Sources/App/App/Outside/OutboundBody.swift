import ApusPrimitives
import NIOCore

/// The part of a response's body that has not been read, with the connection and the permits that it holds.
///
/// Only one task at a time may read it.
final class OutboundBody: Sendable {
    /// Waits for the next chunk, and returns nil at the end of the body.
    typealias Source = @Sendable () async throws -> [UInt8]?

    /// The error of a fake's `OutboundChunk.disconnect`.
    private struct DisconnectError: Error, CustomStringConvertible {
        var description: String { "the connection was closed" }
    }

    private struct State {
        /// Nil once the body is closed.
        var source: Source?
        var releases: [@Sendable () -> Void] = []
    }

    private let state: Locked<State>

    /// - Parameter source: closes its connection when it is deallocated before the end of the body.
    init(_ source: @escaping Source) { state = Locked(State(source: source)) }

    /// Creates the body of a fake's response.
    convenience init(_ chunks: [OutboundChunk], on time: TimeSource) {
        let rest: Locked<ArraySlice<OutboundChunk>> = Locked(chunks[...])
        self.init {
            while let chunk = rest.withLock({ $0.popFirst() }) {
                switch chunk {
                case .bytes(let bytes): return bytes
                case .pause(let duration): try await time.sleep(for: duration)
                case .disconnect: throw DisconnectError()
                }
            }
            return nil
        }
    }

    /// The policy drops the response of an attempt that is late, or that has lost against a hedged one.
    deinit { close() }

    /// Adds an action for `close`. Call it before the body is read.
    func onClose(_ release: @escaping @Sendable () -> Void) { state.withLock { $0.releases.append(release) } }

    /// Returns the next chunk, or nil at the end of the body.
    ///
    /// - Throws: the error of the connection; `CancellationError`, also if the body is closed.
    func next() async throws -> [UInt8]? {
        guard let source = state.withLock({ $0.source }) else { throw CancellationError() }
        let chunk: [UInt8]? = try await source()
        // An asynchronous sequence may end early when its task is cancelled, which must not look like a whole body.
        if chunk == nil { try Task.checkCancellation() }
        return chunk
    }

    /// Reads the body to its end, and closes it.
    ///
    /// - Throws: `NIOTooManyBytesError`, or as `next`.
    func collect(upTo maxBytes: Int) async throws -> [UInt8] {
        defer { close() }
        var bytes: [UInt8] = []
        while let chunk = try await next() {
            guard chunk.count <= maxBytes - bytes.count else { throw NIOTooManyBytesError(maxBytes: maxBytes) }
            bytes += chunk
        }
        return bytes
    }

    /// Releases the permits, and closes the connection unless the whole body has arrived. It may be called again.
    func close() {
        let releases: [@Sendable () -> Void] = state.withLock { exchange(&$0, with: State()) }.releases
        for release in releases { release() }
    }
}
