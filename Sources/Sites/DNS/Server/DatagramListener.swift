import ApusPrimitives
import CDatagrams
import Foundation
import NIOCore

/// A UDP socket with its own thread, which reads queries and writes responses in batches.
final class DatagramListener: Sendable {
    private let descriptor: Int32
    private let isStopped = Locked(false)
    private let ended: EventLoopPromise<Void>

    /// - Throws: `IOError`.
    init(_ address: SocketAddress, isIPv6Only: Bool, responder: any DNSResponder, loop: any EventLoop) throws {
        descriptor = try address.withSockAddr { address, length in
            let descriptor = apus_datagram_socket(address, socklen_t(length), isIPv6Only ? 1 : 0)
            guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "bind") }
            return descriptor
        }
        ended = loop.makePromise()
        let thread = Thread { self.serve(responder) }
        thread.name = "dns"
        thread.start()
    }

    /// Releases the port. Call it only once.
    func stop() async {
        isStopped.withLock { $0 = true }
        // On Linux this wakes the reader, although the socket is not connected; elsewhere its timeout does.
        shutdown(descriptor, Int32(SHUT_RD))
        try? await ended.futureResult.get()
        close(descriptor)
    }

    private func serve(_ responder: any DNSResponder) {
        let batch = UnsafeMutablePointer<apus_batch>.allocate(capacity: 1)
        memset(batch, 0, MemoryLayout<apus_batch>.size)
        var (request, encoder) = (ByteBuffer(), DNSEncoder())
        while !isStopped.withLock({ $0 }) {
            for index in 0..<apus_batch_receive(batch, descriptor) {
                request.clear()
                request.writeBytes(
                    UnsafeRawBufferPointer(
                        start: apus_batch_bytes(batch, index), count: Int(apus_batch_length(batch, index))))
                let source = IPAddress(apus_batch_peer(batch, index))
                guard responder.respond(to: request, from: source, isDatagram: true, into: &encoder) else { continue }
                encoder.message.withUnsafeReadableBytes { apus_batch_reply(batch, index, $0.baseAddress, $0.count) }
            }
            apus_batch_send(batch, descriptor)
        }
        batch.deallocate()
        ended.succeed()
    }
}
