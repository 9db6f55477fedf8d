import ApusNet
package import ApusPrimitives
import Foundation
package import NIOSSL

/// The address of a mail server, with the encryption and the login to use.
public struct SMTPSettings: Sendable, CustomStringConvertible {
    package enum StartTLS: String, Sendable { case auto, required, off }

    /// The port on which TLS begins immediately (RFC 8314).
    private static let implicitTLSPort: Int = 465
    private static let submissionPort: Int = 587

    /// The name of this host in `EHLO`. If it is empty, the sender's domain is used, since servers reject `localhost`.
    public var hello: String = ""
    /// The timeout for each response of the server. For the response to a mail's text it is at least ten minutes.
    public var timeout: Duration = .seconds(60)
    /// The server may deliver a mail while the client waits, so giving up early duplicates it (RFC 5321, 4.5.3.2.6).
    var finalDotTimeout: Duration = .seconds(600)
    package var startTLS: StartTLS = .auto
    package var login: (user: String, password: String)?
    /// The name that the server's certificate must have, if it differs from the host.
    package var serverName: String?
    let address: HostPort
    /// The name of the setting that errors about missing encryption refer to.
    let tlsSetting: String
    private(set) var tls: TLSConfiguration
    package var usesImplicitTLS: Bool
    package private(set) var allowsPlaintextLogin: Bool

    /// The host and port.
    public var description: String { address.description }

    package init(address: HostPort, tls: TLSConfiguration, tlsSetting: String) {
        self.address = address
        self.tls = tls
        self.tlsSetting = tlsSetting
        usesImplicitTLS = address.port == Self.implicitTLSPort
        let ip: IPAddress? = IPAddress(address.host)
        allowsPlaintextLogin =
            ip.map { $0.bits == 1 || $0.isIPv4 && ($0.bits >> 24) & 0xFF == 127 }
            ?? (address.host.lowercased() == "localhost")
    }

    /// Parses `smtp://user:password@host:587`, which uses STARTTLS if it is offered, or `smtps://…:465`.
    ///
    /// The login and the port are optional. A password goes to another host only over TLS. The parameters are:
    /// - `tls=required` sends nothing without TLS, and `tls=off` sends everything in plaintext, also the password.
    /// - `ca=FILE` trusts the certificates of a PEM file instead of the system's, and implies `tls=required`.
    /// - `hello=NAME` sets `hello`.
    ///
    /// - Throws: `SMTPError` for an invalid URL or an unreadable file.
    public init(url: String) throws {
        guard let match = url.wholeMatch(of: /(?i)smtp(s?):\/\/(?:([^\/?]*)@)?([^\/?#@]+)\/?(?:\?([^@]*))?/),
            let address = HostPort(
                String(match.3), defaultPort: match.1.isEmpty ? Self.submissionPort : Self.implicitTLSPort),
            HostPort.isHost(address.host), address.port > 0
        else {
            throw Self.invalid(
                "use smtp://[user:password@]host[:port] or smtps://…, with a port from 1 to 65535; "
                    + "in a password, write / as %2F, ? as %3F and % as %25")
        }
        self.init(
            address: address, tls: ClientTLS.standard(), tlsSetting: "the URL's parameter tls (auto, required or off)")
        if !match.1.isEmpty { usesImplicitTLS = true }
        login = try match.2.map { try Self.pair($0, separator: ":", form: "a login is user:password") }
        var authority: String?
        for parameter in match.4?.split(separator: "&") ?? [] {
            switch try Self.pair(parameter, separator: "=", form: "a parameter is name=value") {
            case ("tls", let value):
                guard let mode = StartTLS(rawValue: value) else { throw Self.invalid("tls is auto, required or off") }
                startTLS = mode
            case ("ca", let path): authority = path
            case ("hello", let name): hello = name
            default: throw Self.invalid("unknown parameter; use tls, ca or hello")
            }
        }
        if startTLS == .off {
            guard !usesImplicitTLS, authority == nil else {
                throw Self.invalid("tls=off cannot be combined with smtps://, port 465 or ca")
            }
            allowsPlaintextLogin = true
        } else if let authority {
            do { tls = try ClientTLS(authorityFile: authority).load() } catch { throw Self.invalid("ca: \(error)") }
            startTLS = .required
        }
    }

    /// Returns settings that send nothing to another host in plaintext, unless the URL has `tls=off`.
    package func requiringTLSExceptOnLoopback() -> SMTPSettings {
        var settings: SMTPSettings = self
        if !allowsPlaintextLogin { settings.startTLS = .required }
        return settings
    }

    private static func pair(_ text: Substring, separator: Character, form: String) throws -> (String, String) {
        let parts: [Substring] = text.split(separator: separator, maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts.contains("") else { throw invalid(form) }
        guard let first = parts[0].removingPercentEncoding, let second = parts[1].removingPercentEncoding else {
            throw invalid("invalid percent-encoding; write % as %25")
        }
        return (first, second)
    }

    private static func invalid(_ reason: String) -> SMTPError {
        SMTPError("invalid SMTP URL: \(reason)", isPermanent: true)
    }
}
