import ApusDocuments
import ApusNet
import Foundation
import NIOSSL

/// A kubeconfig file. Fields that do not concern a connection are ignored; its errors never quote a secret.
struct Kubeconfig {
    private let file: PolicyFields

    init(_ file: PolicyFields) {
        self.file = file
    }

    func access(context name: String?) throws -> KubernetesAccess {
        let context = try entry("context", named: name ?? file.require("current-context").string())
        let cluster = try entry("cluster", named: context.require("cluster").string())
        try refuse(["proxy-url", "tls-server-name"], in: cluster, "is not supported")
        let server = try cluster.require("server").value("a URL like https://host:6443") { text in
            URL(string: text).flatMap { ["http", "https"].contains($0.scheme) && $0.host() != nil ? text : nil }
        }
        var access = KubernetesAccess(server: server)
        if let namespace = try context["namespace"]?.string(), !namespace.isEmpty { access.namespace = namespace }
        if let roots = try pem("certificate-authority", in: cluster, { try $0.certificates() }) {
            access.tls.trustRoots = .certificates(roots)
        }
        if try cluster["insecure-skip-tls-verify"]?.bool() == true { access.tls.certificateVerification = .none }
        guard let userName = try context["user"]?.string(), !userName.isEmpty else { return access }
        let user = try entry("user", named: userName)
        try refuse(
            ["exec", "auth-provider", "username", "as"], in: user,
            "is not supported; use a token (`kubectl create token`) or a client certificate")
        access.token =
            try user["tokenFile"].map { .file(try $0.path()) } ?? user["token"].map { .text(try $0.string()) }
        let chain = try pem("client-certificate", in: user, { try $0.certificates() })
        let key = try pem("client-key", in: user) { try $0.privateKey() }
        guard (chain == nil) == (key == nil) else {
            throw user.node.error("a client certificate and its key go together")
        }
        access.tls.certificateChain = (chain ?? []).map { .certificate($0) }
        access.tls.privateKey = key.map { .privateKey($0) }
        return access
    }

    private func entry(_ kind: String, named name: String) throws -> PolicyFields {
        let entries = try file.list(kind + "s").map(PolicyFields.init)
        let names = try entries.map { try $0.require("name").string() }
        guard let index = names.firstIndex(of: name) else {
            throw (file[kind + "s"] ?? file.node).error(
                "there is no \(kind) '\(name)' (there are: \(names.joined(separator: ", ")))")
        }
        return try PolicyFields(entries[index].require(kind))
    }

    private func refuse(_ names: [String], in fields: PolicyFields, _ reason: String) throws {
        if let node = names.compactMap({ fields[$0] }).first { throw node.error(reason) }
    }

    /// From `name-data` in Base64, or else from the file `name`.
    private func pem<Value>(_ name: String, in fields: PolicyFields, _ parse: (PEMFile) throws -> Value) throws
        -> Value?
    {
        guard let node = fields[name + "-data"] ?? fields[name] else { return nil }
        let isInline = fields[name + "-data"] != nil
        let bytes =
            isInline
            ? Data(base64Encoded: try node.string(), options: .ignoreUnknownCharacters)
            : FileManager.default.contents(atPath: try node.path())
        guard let bytes, !bytes.isEmpty, let value = try? parse(PEMFile(Array(bytes), path: name)) else {
            throw node.error(isInline ? "is not PEM in Base64" : "\(try node.path()) cannot be read as PEM")
        }
        return value
    }
}
