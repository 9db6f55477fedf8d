import ApusPrimitives
import Foundation
package import Logging

/// Notifies systemd, for units with `Type=notify` such as etcd's (sd_notify(3)).
package enum ServiceManager {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// Reports that the process is ready, and feeds the watchdog of a unit that has one until the task is cancelled.
    ///
    /// - Parameter pulse: returns when the process has shown that it still works.
    package static func attend(logger: Logger, pulse: () async throws -> Void) async {
        let environment = ProcessInfo.processInfo.environment
        guard let socket = environment["NOTIFY_SOCKET"], !socket.isEmpty else { return }
        func notify(_ state: String) {
            do {
                try send(state, to: socket)
            } catch {
                logger.error(
                    "cannot notify systemd", metadata: ["state": "\(state)", "reason": "\(ErrorText.describe(error))"])
            }
        }
        notify("READY=1")
        guard let period = environment["WATCHDOG_USEC"].flatMap({ Int($0) }), period > 0,
            environment["WATCHDOG_PID"].map({ $0 == "\(getpid())" }) ?? true
        else { return }
        while (try? await Task.sleep(for: .microseconds(period) / 3)) != nil {
            if (try? await pulse()) != nil { notify("WATCHDOG=1") }
        }
        // From here on the unit's stop timeout applies, instead of the watchdog's.
        notify("STOPPING=1")
    }

    /// - Parameter socket: a path, or a name in Linux' abstract namespace after an `@`.
    private static func send(_ state: String, to socket: String) throws(Failure) {
        var name = Array(socket.utf8)
        var address = sockaddr_un()
        guard socket.hasPrefix("/") || socket.hasPrefix("@"), name.count < MemoryLayout.size(ofValue: address.sun_path)
        else { throw Failure(description: "'\(socket)' is not the path or the abstract name of a socket") }
        if socket.hasPrefix("@") { name[0] = 0 }
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let length = socklen_t(MemoryLayout.offset(of: \sockaddr_un.sun_path)! + name.count)

        let descriptor = Foundation.socket(AF_UNIX, SocketType.datagram, 0)
        guard descriptor >= 0 else { throw .now(socket) }
        defer { close(descriptor) }
        let message = Array(state.utf8)
        let sent = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(descriptor, message, message.count, Int32(MSG_NOSIGNAL | MSG_DONTWAIT), $0, length)
            }
        }
        guard sent == message.count else { throw .now(socket) }
    }
}

extension ServiceManager.Failure {
    fileprivate static func now(_ socket: String) -> Self {
        Self(description: "\(socket): \(String(cString: strerror(errno)))")
    }
}
