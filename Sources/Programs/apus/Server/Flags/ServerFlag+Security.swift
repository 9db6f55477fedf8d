extension ServerFlag {
    private static let notChecked = "this restriction would not be enforced"

    private static let oneForBoth =
        "a node uses --peer-cert-file both as server and as client; use a certificate that is valid for both"

    static let security: [ServerFlag] = [
        ServerFlag(name: "cert-file", help: "Certificate of the client port with its chain, PEM."),
        ServerFlag(name: "key-file", help: "Private key of that certificate, PEM."),
        ServerFlag(
            name: "client-cert-auth", kind: .truth, standard: "false",
            help: "Require a client certificate signed by --trusted-ca-file; its common name is the user."),
        ServerFlag(
            name: "trusted-ca-file",
            help: "Certificate authorities for client certificates, PEM.", aliases: ["ca-file"]),
        ServerFlag(
            name: "auto-tls", kind: .truth, standard: "false",
            help: "Create a self-signed certificate at the first start. It encrypts, but clients cannot verify it."),
        ServerFlag(
            name: "peer-cert-file",
            help: "Certificate of this node for the other nodes, as server and as client, PEM."),
        ServerFlag(name: "peer-key-file", help: "Private key of that certificate, PEM."),
        ServerFlag(
            name: "peer-client-cert-auth", kind: .truth, standard: "false",
            help: "Require a certificate signed by --peer-trusted-ca-file from other nodes."),
        ServerFlag(
            name: "peer-trusted-ca-file",
            help: "Certificate authorities for the nodes' certificates, PEM.", aliases: ["peer-ca-file"]),
        ServerFlag(
            name: "peer-client-cert-file",
            help: "Separate certificate for connections to other nodes.", effect: .unsupported(oneForBoth)),
        ServerFlag(
            name: "peer-client-key-file",
            help: "Private key of that certificate.", effect: .unsupported(oneForBoth)),
        ServerFlag(
            name: "peer-auto-tls", kind: .truth, standard: "false",
            help: "Create self-signed certificates at the first start.",
            effect: .unsupported(
                "use --peer-cert-file and --peer-key-file: nodes could not verify self-signed certificates")),
        ServerFlag(
            name: "self-signed-cert-validity", kind: .number(1...100, unit: "years"), standard: "1",
            help: "Validity of a certificate created by --auto-tls, in years."),
        ServerFlag(
            name: "tls-min-version", kind: .choice(["TLS1.2", "TLS1.3"]), standard: "TLS1.2",
            help: "Minimum TLS version."),
        ServerFlag(
            name: "tls-max-version", kind: .choice(["", "TLS1.2", "TLS1.3"]),
            help: "Maximum TLS version; empty for the latest."),
        ServerFlag(
            name: "cipher-suites", kind: .names,
            help: "Allowed cipher suites of TLS 1.2, by their IANA names. Those of TLS 1.3 are always allowed."
        ),
        ServerFlag(
            name: "cors", kind: .names,
            help: "Origins whose pages may call the HTTP endpoints; * allows all. By default, none."),
        ServerFlag(
            name: "host-whitelist", kind: .names,
            help: "Allowed Host headers of HTTP requests without TLS; * allows all. By default, foreign domain names "
                + "are rejected on the loopback, which prevents DNS rebinding."),
        ServerFlag(
            name: "client-crl-file",
            help: "Revocation list for client certificates.", effect: .unsupported(notChecked)),
        ServerFlag(name: "client-cert-allowed-cn", kind: .names, help: "Accepted common names of client certificates."),
        ServerFlag(
            name: "client-cert-allowed-hostname", kind: .names,
            help: "Accepted host names and addresses (SAN) of client certificates; not with --client-cert-allowed-cn."),
        ServerFlag(name: "peer-cert-allowed-cn", kind: .names, help: "Accepted common names of nodes' certificates."),
        ServerFlag(
            name: "peer-cert-allowed-hostname", kind: .names,
            help: "Accepted host names and addresses (SAN) of nodes' certificates; not with --peer-cert-allowed-cn."),
        ServerFlag(
            name: "peer-crl-file",
            help: "Revocation list for nodes' certificates.", effect: .unsupported(notChecked)),
    ]
}
