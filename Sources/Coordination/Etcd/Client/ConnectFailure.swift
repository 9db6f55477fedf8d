import ApusGRPC
import ApusNetErrors
import ApusPrimitives
import NIOCore
import NIOPosix

extension GRPCError {
    /// The reason why the connection failed, in plain words and without the internals of the underlying libraries.
    var connectFailure: String {
        guard let cause else { return message }
        let first = (cause as? NIOConnectionError)?.connectionErrors.first?.error ?? cause
        if let connection = cause as? NIOConnectionError, connection.connectionErrors.isEmpty {
            return "the name \(connection.host) is not known"
        }
        switch first {
        case ChannelError.connectTimeout:
            return "no response in time: the member is unreachable, or has not joined its cluster yet"
        case ChannelError.eof, ChannelError.ioOnClosedChannel, ChannelError.alreadyClosed:
            return "the connection was closed immediately: does one side speak TLS, and the other not?"
        default: break
        }
        switch TLSReason(first) {
        case .untrustedCertificate?: return "the certificate of the member is not trusted"
        case .certificateRequired?: return "the member wants a certificate of the client"
        case .closed?: return "the connection was closed during the handshake: does the member speak TLS?"
        case let reason? where reason.isOtherProtocol: return "the member does not speak TLS"
        case let reason? where reason.isCertificateRejected:
            return "the member does not trust the certificate of the client"
        default: return ErrorText.reason(first)
        }
    }
}
