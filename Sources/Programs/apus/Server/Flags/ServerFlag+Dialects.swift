extension ServerFlag {
    /// The flags of the compatibility APIs, which `apus dialects` has too.
    static let dialects: [ServerFlag] = [
        ServerFlag(
            name: "dialects",
            help: """
                [HOST:]PORT for the clients of Consul, Eureka, Nacos, Apollo and Spring Cloud Config; the host defaults to \
                127.0.0.1. See docs/guides/control-plane/dialects.md.
                """),
        ServerFlag(
            name: "registry-token-file",
            help: """
                Tokens for the clients of the compatibility APIs, one per line. The default is registry-token in the data \
                directory, which the first start creates.
                """),
        ServerFlag(
            name: "open-dialects", kind: .truth, standard: "false",
            help: "Serve the compatibility APIs to every user of this machine without a token; only on the loopback."),
        ServerFlag(
            name: "nacos-grpc", kind: .truth, standard: "false",
            help: "Also serve Nacos's gRPC, on the port of the compatibility APIs plus 1000."),
        ServerFlag(name: "dns", help: "[HOST:]PORT for DNS, over UDP and TCP."),
        ServerFlag(
            name: "dns-clients", kind: .names,
            help: "Networks that may query DNS, such as 127.0.0.0/8 or 10.0.0.0/8; required with --dns."),
        ServerFlag(
            name: "dns-domains", kind: .names, standard: "apus,consul",
            help: "Domains of the services in DNS, as in order.service.apus."),
        ServerFlag(name: "datacenter", standard: "dc1", help: "Name of the cluster for Consul's clients."),
        ServerFlag(
            name: "self-preservation", kind: .duration, standard: "5m",
            help: "How long to keep instances when many miss their heartbeats together; 0 turns it off."),
        ServerFlag(
            name: "console",
            help: "[HOST:]PORT for the web console. Its token is in console-token of the data directory."),
        ServerFlag(
            name: "console-names", kind: .names,
            help: "Host names of the console, besides IP addresses and localhost."),
        ServerFlag(name: "config-key-file", help: "Keys of secret settings, made by `apus ctl config keygen`."),
        ServerFlag(
            name: "config-bus",
            help: "URL of a RabbitMQ on which to announce changed settings: amqp://USER:PASSWORD@HOST."),
    ]
}
