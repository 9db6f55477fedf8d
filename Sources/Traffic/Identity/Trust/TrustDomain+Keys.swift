package import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSecurity
import Crypto
import Foundation
import X509

/// Operations on an authority's directory. `rootKey` is the path of the root key, by default `root.key` in `folder`.
extension TrustDomain {
    /// Creates the root, the intermediate and the authority key. Existing key files are reused.
    ///
    /// The mesh has no mode yet, so workloads that take their policies from the store reject all requests until
    /// `apus mesh strict` or `apus mesh permissive` has run.
    ///
    /// - Returns: false if the store already has this directory's trust domain, which is left unchanged.
    /// - Throws: `.conflict` if it has a different one.
    @discardableResult
    package func create(_ settings: TrustSettings = TrustSettings(), folder: String, rootKey: String? = nil)
        async throws
        -> Bool
    {
        try await create(settings, folder: folder, rootKey: rootKey) { _ in }
    }

    /// - Parameter addFirstPolicies: called only for a new mesh, before any workload can join it. Workloads wait unless
    ///   it sets the mode of the mesh.
    package func create(
        _ settings: TrustSettings, folder: String, rootKey: String?,
        addFirstPolicies: (any CoordinationStore) async throws -> Void
    ) async throws -> Bool {
        try settings.validate()
        if try await find() == nil {
            // A new mesh has no policies yet. With keys from before, the store has lost those that it had.
            if try AuthorityKey.file(in: folder).read() == nil { try await addFirstPolicies(store) }
            let key = try AuthorityKey(folder: folder, creating: true)
            let own = try P256.Signing.PrivateKey(file: Self.file(rootKey, in: folder), creating: true)
            let root = try Issuer.root(of: settings.name, key: own, now: clock.seconds)
            let trust = Trust(
                domain: settings.name, lifeSeconds: settings.certificateLife.components.seconds,
                root: try root.certificate.der, signer: try signer(below: root, in: settings.name, key))
            let record = try VersionedJSON.encode(TrustRecord(trust: trust, seal: key.seal(trust)))
            if try await store.putIfAbsent(TrustRecord.key, Bytes(record)) != nil { return true }
        }
        let record = try await read().record
        guard record.trust.domain == settings.name, (try? AuthorityKey(folder: folder).check(record)) != nil else {
            throw IdentityError(
                .conflict,
                "the store has the trust domain \(record.trust.domain) already, made with another name or directory: "
                    + "copy its authority.key to '\(folder)', or remove it with `apus mesh destroy`")
        }
        return false
    }

    /// Undoes `create`: removes the trust domain with its tokens and rules from the store, and its keys from the disk.
    ///
    /// - Parameter folder: nil if the keys are lost, in which case only the store is changed.
    package func destroy(folder: String?, rootKey: String? = nil) async throws {
        var files: [PrivateFile] = []
        if let folder {
            let record = try await read().record
            try AuthorityKey(folder: folder).check(record)
            let root = Self.file(rootKey, in: folder)
            files = [AuthorityKey.file(in: folder), Self.successor(of: root)]
            if try Self.holds(root, keyOfOneOf: record.trust.roots) { files.append(root) }
        }
        _ = try await store.delete(DeleteRangeRequest(.prefix(TrustRecord.prefix)))
        _ = try await store.delete(DeleteRangeRequest(.key(Self.policyMarker)))
        for file in files { try file.remove() }
    }

    /// Replaces the intermediate that the authorities sign with. Certificates of the old one stay valid.
    package func rotateIntermediate(folder: String, rootKey: String? = nil) async throws {
        let (key, file) = (try AuthorityKey(folder: folder), Self.file(rootKey, in: folder))
        try await changeTrust(key) { trust in
            try trust.requireSteady()
            try Self.finishReplacing(file, for: trust)
            guard try Self.holds(file, keyOfOneOf: trust.roots) else { throw Self.foreign(file) }
            let root = Issuer(
                certificate: try Certificate(der: trust.roots[0]),
                key: try P256.Signing.PrivateKey(file: file, creating: false))
            try trust.replace(signer: signer(below: root, in: trust.domain, key))
        }
    }

    /// Starts a rollover to a new root, and replaces the root key file. The authorities complete the rollover. The old
    /// key is not needed.
    ///
    /// - Returns: false when a rollover is under way already. One that was interrupted is resumed.
    @discardableResult
    package func rotateRoot(folder: String, rootKey: String? = nil) async throws -> Bool {
        let (key, file) = (try AuthorityKey(folder: folder), Self.file(rootKey, in: folder))
        let begins = try await changeTrust(key) { trust in
            try Self.finishReplacing(file, for: trust)
            guard trust.phase == .steady else { return false }
            guard try file.read() == nil || Self.holds(file, keyOfOneOf: trust.roots) else { throw Self.foreign(file) }
            // The key must be on disk before the store has its root.
            let own = try P256.Signing.PrivateKey(file: Self.successor(of: file), creating: true)
            let root = try Issuer.root(of: trust.domain, key: own, now: clock.seconds)
            try trust.publish(root: root.certificate.der, signer: signer(below: root, in: trust.domain, key))
            return true
        }
        try Self.finishReplacing(file, for: await read().record.trust)
        return begins
    }

    func changeTrust<Value>(_ key: AuthorityKey, _ body: (inout Trust) throws -> Value) async throws -> Value {
        try await change { record in
            try key.check(record)
            let value = try body(&record.trust)
            record.seal = key.seal(record.trust)
            return value
        }
    }

    private func signer(below root: Issuer, in domain: String, _ key: AuthorityKey) throws -> Trust.Signer {
        try key.seal(root.intermediate(of: domain, now: clock.seconds))
    }

    private static func file(_ rootKey: String?, in directory: String) -> PrivateFile {
        PrivateFile(rootKey ?? "\(directory)/root.key")
    }

    private static func successor(of file: PrivateFile) -> PrivateFile { PrivateFile(file.path + ".new") }

    private static func finishReplacing(_ file: PrivateFile, for trust: Trust) throws {
        let new = successor(of: file)
        guard try holds(new, keyOfOneOf: trust.roots.suffix(1)), let content = try new.read() else { return }
        try file.write(content)
        try new.remove()
    }

    private static func holds(_ file: PrivateFile, keyOfOneOf roots: [Data]) throws -> Bool {
        guard try file.read() != nil else { return false }
        let pin = try P256.Signing.PrivateKey(file: file, creating: false).publicKey.pin
        return try roots.contains { try Certificate(der: $0).pin == pin }
    }

    private static func foreign(_ file: PrivateFile) -> IdentityError {
        IdentityError(
            .invalid, "the key of this trust domain's root is not in '\(file.path)': say where it is with --root-key")
    }
}
