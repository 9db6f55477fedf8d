public import ApusFleet
import ApusStorage
import Crypto
import Foundation

/// An identity in a fleet, with its secret and the public key that verifies models.
///
/// Each secret is derived from the center's secret and a name, so nothing needs to be registered, and one secret
/// reveals nothing about another. A node can verify only the devices of its own group. Only the first operator gets the
/// signing key. The secret of a replacement also depends on its random `serial`.
public struct EdgeCredential: Sendable, Codable, CustomStringConvertible {
    public enum Role: String, Sendable, Codable, CaseIterable {
        case center, `operator`, node, device
    }

    private static let keyBytes = 32
    private static let maxFileBytes = 4096
    private static let replacementFormat: Int = 2

    public let role: Role
    public let name: String
    /// Distinguishes a replacement from the other credentials of its name; nil for the original.
    public private(set) var serial: String?
    /// The group of a node or a device; nil for the default group. A device connects only to the nodes of its group.
    public private(set) var group: String?
    /// The file's format version. Format 1, still written for original credentials, omits this field and `serial`.
    private var format: Int?
    private let secret: Data
    private let modelKey: Data
    private var deviceKey: Data?
    private var signingKey: Data?

    /// `role/name`, without any secret.
    public var description: String { "\(role)/\(name)" }

    /// Generates the credentials of a new fleet.
    public static func newFleet() -> (center: EdgeCredential, operator: EdgeCredential) {
        let signing = Curve25519.Signing.PrivateKey()
        let secret: Data = SymmetricKey(size: .bits256).withUnsafeBytes { Data($0) }
        let center = EdgeCredential(.center, "center", secret, modelKey: signing.publicKey.rawRepresentation)
        var first = EdgeCredential(
            .operator, "first", derive("operator/first", from: secret), modelKey: center.modelKey)
        first.signingKey = signing.rawRepresentation
        return (center, first)
    }

    private init(_ role: Role, _ name: String, _ secret: Data, modelKey: Data) {
        (self.role, self.name, self.secret, self.modelKey) = (role, name, secret, modelKey)
    }

    /// Reads a file that `write(to:)` wrote.
    ///
    /// - Throws: `EdgeError` `.invalid`.
    public init(contentsOf path: String) throws(EdgeError) {
        let bytes: [UInt8]
        do {
            bytes = try DiskFile(path, .read).read(at: 0, count: Self.maxFileBytes)
        } catch {
            throw EdgeError(.invalid, "cannot \(error)")
        }
        guard let read = try? JSONDecoder().decode(Self.self, from: Data(bytes)),
            [read.name, read.serial, read.group].allSatisfy({ (try? EdgeName.check($0 ?? read.name)) != nil }),
            [read.secret, read.modelKey, read.deviceKey, read.signingKey].allSatisfy({
                $0?.count ?? 32 == Self.keyBytes
            })
        else { throw EdgeError(.invalid, "\(path) is not a credential; `apus edge keys` and `enroll` create them") }
        guard read.format ?? 1 <= Self.replacementFormat else {
            throw EdgeError(.invalid, "\(path) has a credential format that only a later release can read")
        }
        self = read
    }

    /// Writes a new file that only its owner can read.
    ///
    /// - Throws: `EdgeError` `.invalid` if the file exists; `.storage`.
    public func write(to path: String) throws(EdgeError) {
        do {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
            try DiskFolder.create(fileAt: path, with: Array(try encoder.encode(self)) + [10])
        } catch let error as DiskError where !error.isFull && error.number != EIO {
            throw EdgeError(.invalid, "cannot \(error)")
        } catch {
            throw EdgeError(.storage, "cannot \(error)")
        }
    }

    /// Returns an issuer for the nodes and devices of a group. A stolen node exposes only the devices of its own group.
    ///
    /// - Parameter group: a name like that of a node; nil returns this credential.
    /// - Throws: `EdgeError` `.invalid` for a bad name; `.denied` unless this credential is a center's or belongs to the group.
    public func issuer(forGroup group: String?) throws(EdgeError) -> EdgeCredential {
        guard let group, group != self.group else { return self }
        try EdgeName.check(group)
        guard role == .center else {
            throw EdgeError(.denied, "the credential of \(self) cannot issue credentials for the group \(group)")
        }
        var issuer: EdgeCredential = self
        issuer.group = group
        return issuer
    }

    /// A center issues credentials to operators, nodes and devices, and a node to the devices of its group.
    ///
    /// - Throws: `EdgeError` `.invalid` for a bad name; `.denied`.
    public func issue(_ role: Role, named name: String) throws(EdgeError) -> EdgeCredential {
        try issue(role, named: name, serial: nil)
    }

    /// Issues a credential with a new secret for a name. `EdgeOperator.replace(with:)` makes it the only valid one.
    ///
    /// - Parameter signer: a credential whose key for signing models is copied to a new operator's; it may be revoked.
    /// - Throws: `EdgeError` `.invalid` for a bad name, or if the signing key cannot be copied; `.denied` as `issue` does.
    public func reissue(_ role: Role, named name: String, signingKeyOf signer: EdgeCredential? = nil) throws(EdgeError)
        -> EdgeCredential
    {
        var issued = try issue(role, named: name, serial: String(UInt64.random(in: 1 << 60 ... .max), radix: 16))
        guard let signer else { return issued }
        guard role == .operator else {
            throw EdgeError(.invalid, "only an operator can have the key that signs models")
        }
        guard signer.signingKey != nil, signer.modelKey == modelKey else {
            throw EdgeError(
                .invalid, "the credential of \(signer) does not have the key that signs this fleet's models")
        }
        issued.signingKey = signer.signingKey
        return issued
    }

    private func issue(_ role: Role, named name: String, serial: String?) throws(EdgeError) -> EdgeCredential {
        try EdgeName.check(name)
        if let serial { try EdgeName.check(serial) }
        let devices =
            self.role == .center ? Self.derive("devices" + (group.map { "/\($0)" } ?? ""), from: secret) : deviceKey
        guard let parent = role == .device ? devices : self.role == .center ? secret : nil, role != .center else {
            throw EdgeError(.denied, "the credential of \(self) cannot issue \(role) credentials")
        }
        guard role != .operator || group == nil else { throw EdgeError(.invalid, "an operator has no group") }
        let label: String = Self.identity(role, name, serial)
        var issued = EdgeCredential(role, name, Self.derive(label, from: parent), modelKey: modelKey)
        issued.serial = serial
        issued.group = group
        issued.format = serial == nil ? nil : Self.replacementFormat
        if role == .node { issued.deviceKey = devices }
        return issued
    }

    /// - Throws: `EdgeError` `.denied` without the signing key.
    public func sign(_ model: EdgeModel, version: Int) throws(EdgeError) -> SignedModel {
        guard let signingKey, let key = try? Curve25519.Signing.PrivateKey(rawRepresentation: signingKey),
            let signature = try? key.signature(for: SignedModel.message(version: version, bytes: model.bytes))
        else { throw EdgeError(.denied, "the credential of \(self) has no key that signs models") }
        return SignedModel(version: version, model: model, signature: Array(signature))
    }

    package func isGenuine(_ model: SignedModel) -> Bool {
        verify(model.signature, SignedModel.message(version: model.version, bytes: model.model.bytes))
    }

    package func verify(_ signature: [UInt8], _ message: [UInt8]) -> Bool {
        (try? Curve25519.Signing.PublicKey(rawRepresentation: modelKey))?.isValidSignature(signature, for: message)
            == true
    }

    package func require(_ wanted: Role) throws(EdgeError) {
        guard role == wanted else {
            throw EdgeError(.denied, "expected a credential of the role \(wanted), but got that of \(self)")
        }
    }

    /// The name presented to a server: `role/name`, or `role/name/serial` for a replacement.
    package var identity: String { Self.identity(role, name, serial) }

    /// Distinguishes this credential from all others without revealing its secret.
    var fingerprint: [UInt8] { Array(Self.derive("fingerprint", from: secret)) }

    var sharedKey: [UInt8] { Array(Self.derive("tls", from: secret)) }

    /// The proof of identity that is sent inside TLS, because the server does not learn which key opened a connection.
    package var proof: [UInt8] { Array(Self.derive("proof", from: secret)) }

    /// Returns the credential of a peer that has proved its `identity`.
    package func authenticate(_ identity: String, proof: [UInt8]) throws(EdgeError) -> EdgeCredential {
        let peer: EdgeCredential = try self.peer(identity)
        let key = SymmetricKey(data: peer.secret)
        guard HMAC<SHA256>.isValidAuthenticationCode(proof, authenticating: Array("proof".utf8), using: key) else {
            throw EdgeError(.denied, "the credential of \(peer) does not belong to this fleet")
        }
        return peer
    }

    func peer(_ identity: String) throws(EdgeError) -> EdgeCredential {
        let parts = identity.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard (2...3).contains(parts.count), let role = Role(rawValue: parts[0]) else {
            throw EdgeError(.denied, "unknown role")
        }
        return try issue(role, named: parts[1], serial: parts.count == 3 ? parts[2] : nil)
    }

    private static func identity(_ role: Role, _ name: String, _ serial: String?) -> String {
        "\(role)/\(name)" + (serial.map { "/\($0)" } ?? "")
    }

    private static func derive(_ label: String, from key: Data) -> Data {
        Data(HMAC<SHA256>.authenticationCode(for: Array(label.utf8), using: SymmetricKey(data: key)))
    }
}
