import ApusPrimitives
import Foundation
package import NIOCore
package import NIOPosix

extension IOError: ExplainableError {
    package var plainReason: String { String(cString: strerror(errnoCode)) }

    /// Keeps a reason in words, such as "cannot listen on …". NIO's own reasons are mostly the names of its functions.
    package var explanation: String {
        // NIO shows the reason only in the description.
        let reason: String = description.components(separatedBy: ": \(plainReason)")[0]
        return reason.contains(" ") && !reason.hasSuffix(")") ? "\(reason): \(plainReason)" : plainReason
    }
}

extension ChannelError: ExplainableError {
    package var plainReason: String {
        switch self {
        case .ioOnClosedChannel, .alreadyClosed, .eof: "the connection was closed"
        case .connectTimeout: "no connection in time"
        default: description
        }
    }
}

extension NIOTooManyBytesError: ExplainableError {
    package var plainReason: String { "the body is too long" }
}

extension SocketAddressError.UnknownHost: ExplainableError {
    package var plainReason: String { errorDescription }
    package var explanation: String { "cannot resolve \(host): \(plainReason)" }
}

/// NIO lists each address of a host that it has tried. The first one stands for all.
extension NIOConnectionError: ExplainableError {
    package var plainReason: String {
        (connectionErrors.first?.error ?? dnsAError ?? dnsAAAAError).map(ErrorText.reason) ?? "the name has no address"
    }

    package var explanation: String {
        if connectionErrors.isEmpty { return "cannot resolve \(host): \(plainReason)" }
        return "cannot connect to \(HostPort(host: host, port: port)): \(plainReason)"
    }
}
