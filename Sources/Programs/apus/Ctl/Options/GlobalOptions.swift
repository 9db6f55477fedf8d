import ApusEtcd
import ApusGRPC
import ApusNet
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation
import NIOSSL

/// The flags of every command. A flag overrides the variable `APUSCTL_…`, which overrides `ETCDCTL_…`. If none of them
/// names endpoints, the variables of `ControlPlaneAccess` apply.
struct GlobalOptions: ParsableArguments {
    @Option(help: "The members, separated by commas, or a postgres:// URL (APUS_ENDPOINTS, or 127.0.0.1:2379).")
    var endpoints: String?
    @Option(help: "Certificate authorities for the members' certificates, a PEM file.")
    var cacert: String?
    @Option(help: "Client certificate, a PEM file.")
    var cert: String?
    @Option(help: "Key of the client certificate, a PEM file.")
    var key: String?
    @Option(help: "name or name:password; prompts for a missing password.")
    var user: String?
    @Option(help: "Password of --user.")
    var password: String?
    @Option(name: [.long, .customShort("w")], help: "Output format: simple, table, json, fields or protobuf (simple).")
    var writeOut: String?
    @Flag(help: "Print bytes as hexadecimal.")
    var hex = false
    @Option(help: "Timeout of a command (5s).")
    var commandTimeout: String?
    @Option(help: "Timeout of connecting (2s).")
    var dialTimeout: String?
    @Option(help: .hidden) var keepaliveTime: String?
    @Option(help: .hidden) var keepaliveTimeout: String?
    @Flag(help: .hidden) var debug = false
    @Flag(help: .hidden) var insecureTransport = false
    @Flag(help: .hidden) var insecureDiscovery = false
    @Flag(help: "Do not verify the members' certificates: for tests only.")
    var insecureSkipTlsVerify = false

    private func value(_ flag: String?, _ name: String) -> String? {
        let environment = ProcessInfo.processInfo.environment
        let found = flag ?? environment["APUSCTL_\(name)"] ?? environment["ETCDCTL_\(name)"]
        return found.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// `APUS_USER` and the like belong to `APUS_ENDPOINTS`, so they are never sent to other endpoints.
    private func access(_ flag: String?, _ name: String) -> String? {
        value(flag, name) ?? (usesShared && flag == nil ? Self.shared(name) : nil)
    }

    private static func shared(_ name: String) -> String? {
        ProcessInfo.processInfo.environment["APUS_\(name)"].flatMap { $0.allSatisfy(\.isWhitespace) ? nil : $0 }
    }

    /// Whether `--endpoints` or `APUS_ENDPOINTS` is set, for commands that also work without a control plane.
    var namesControlPlane: Bool { endpoints != nil || usesShared }

    private var usesShared: Bool { value(endpoints, "ENDPOINTS") == nil && Self.shared("ENDPOINTS") != nil }

    private func isSet(_ flag: Bool, _ name: String) -> Bool {
        flag || ["true", "1", "t"].contains(value(nil, name)?.lowercased())
    }

    /// Returns the endpoint if it is the URL of PostgreSQL, which must not be printed.
    func postgresURL(usesDatabaseURL: Bool = false) -> String? {
        let fallback: String? = usesDatabaseURL ? ProcessInfo.processInfo.environment["DATABASE_URL"] : nil
        return (access(endpoints, "ENDPOINTS") ?? fallback).flatMap { $0.contains(/postgres(?:ql)?:\/\//) ? $0 : nil }
    }

    /// The addresses of the members. The URL of PostgreSQL is left out, because it may have a password.
    var endpointList: [String] {
        guard postgresURL() == nil else { return ["PostgreSQL"] }
        return (access(endpoints, "ENDPOINTS") ?? "127.0.0.1:2379").split(separator: ",").map {
            $0.trimmingCharacters(in: .whitespaces)
        }
    }

    func output() throws -> CtlOutput {
        let name = value(writeOut, "WRITE_OUT") ?? "simple"
        guard let format = CtlOutput.Format(rawValue: name) else {
            throw CtlFailure(.badFeature, "unsupported output format")
        }
        return CtlOutput(format: format, isHex: isSet(hex, "HEX"))
    }

    func settings() throws -> EtcdClientSettings {
        guard postgresURL() == nil else {
            throw CtlFailure(.badFeature, "this command needs etcd or `apus server`, but the endpoint is PostgreSQL")
        }
        var settings = EtcdClientSettings()
        settings.callTimeout = try duration(commandTimeout, "COMMAND_TIMEOUT") ?? .seconds(5)
        settings.dialTimeout = try duration(dialTimeout, "DIAL_TIMEOUT") ?? .seconds(2)
        settings.keepaliveInterval = try duration(keepaliveTime, "KEEPALIVE_TIME") ?? settings.keepaliveInterval
        settings.keepaliveTimeout = try duration(keepaliveTimeout, "KEEPALIVE_TIMEOUT") ?? settings.keepaliveTimeout
        settings.unreachableTimeout = .zero
        settings.startsAnywhere = false
        settings.tls = try tls()
        settings.user = try credentials()
        return settings
    }

    private func duration(_ flag: String?, _ name: String) throws -> Duration? {
        guard let text = value(flag, name) else { return nil }
        guard let duration = GoDuration.parse(text), duration > .zero else {
            throw CtlFailure.arguments("'\(text)' is not a duration such as 5s, 300ms or 1m30s")
        }
        return duration
    }

    private func tls() throws -> TLSConfiguration? {
        let (authority, certificate) = (access(cacert, "CACERT"), access(cert, "CERT"))
        let key = access(key, "KEY")
        let trustsAll = isSet(insecureSkipTlsVerify, "INSECURE_SKIP_TLS_VERIFY")
        guard authority != nil || certificate != nil || key != nil || trustsAll else { return nil }
        for path in [authority, certificate, key].compactMap(\.self) {
            if let reason = CtlInput.errorMessage(ofOpening: path) { throw CtlFailure.arguments(reason) }
        }
        guard (certificate == nil) == (key == nil) else {
            throw CtlFailure.arguments("--cert and --key must be used together")
        }
        do {
            return try ClientTLS(authorityFile: authority, certificateFile: certificate, keyFile: key).load(
                verifies: !trustsAll)
        } catch {
            throw CtlFailure.arguments("the certificates cannot be read: \(ErrorText.describe(error))")
        }
    }

    private func credentials() throws -> EtcdClientSettings.User? {
        guard let user = access(user, "USER") else { return nil }
        if let password = value(password, "PASSWORD") { return .init(name: user, password: password) }
        guard let colon = user.firstIndex(of: ":") else {
            return .init(name: user, password: try CtlInput.secret("Password: "))
        }
        return .init(name: String(user[..<colon]), password: String(user[user.index(after: colon)...]))
    }
}
