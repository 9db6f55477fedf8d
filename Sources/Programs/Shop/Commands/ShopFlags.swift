import ApusApp
import ArgumentParser

struct DataOptions: VariableFlags {
    @Option(
        help: .shop(
            "directory", "The data directory.", "APUS_DATA", default: "./shop-data; ./shop-cluster-data for a cluster"))
    var data: String?
    @Option(
        help: .shop(
            "url",
            "PostgreSQL: postgres://user:password@host:5432/name. A bare postgres:// stands for DATABASE_URL or the PG… variables.",
            "DATABASE_URL", default: "SQLite files in the data directory"))
    var database: String?
    @Option(
        help: .shop(
            "url", "A streaming replica that serves reads; may be repeated.", "SHOP_REPLICAS, separated by spaces"))
    var replica: [String] = []
    @Option(help: .shop("directory", "Where payment.key and order.key are.", "SHOP_KEYS", default: "--data"))
    var keys: String?

    var bindings: [Binding] {
        let isBare: Bool = database?.wholeMatch(of: /postgres(?:ql)?:\/\//) != nil
        let url: String? = isBare && AppVariables.current.isSet("DATABASE_URL") ? nil : database
        // Each replica ends with a line break, because a connection string may have spaces.
        let replicas: String? = replica.isEmpty ? nil : replica.map { "\($0)\n" }.joined()
        return [
            ("--data", "APUS_DATA", data), ("--database", "DATABASE_URL", url),
            ("--replica", "SHOP_REPLICAS", replicas), ("--keys", "SHOP_KEYS", keys),
        ]
    }

    func settings() throws -> DataSettings {
        let variables: AppVariables = try variables()
        do { return try Shop.dataSettings(from: variables) } catch { throw namingFlags(in: error) }
    }
}

struct ProcessFlags: VariableFlags {
    @Option(help: .shop("address", "The address on which the shop listens.", "APUS_HOST", default: "127.0.0.1"))
    var host: String?
    @Option(help: .shop("number", "The public port; 0 picks a free one.", "APUS_PORT", default: "8080"))
    var port: String?
    @Option(
        help: .shop(
            "url", "The URL under which clients reach the shop; its OAuth issuer.", "APUS_PUBLIC_URL",
            default: "that of --host and --port"))
    var publicURL: String?
    @Option(
        help: .shop(
            "origin,…", "Origins that may call the shop from a browser, such as https://*.app.example or *.",
            "APUS_CORS_ORIGINS"))
    var corsOrigins: String?
    @Option(help: .shop("level", "The log level, from trace to critical.", "APUS_LOG_LEVEL", default: "notice"))
    var logLevel: String?
    @Option(
        help: .shop(
            "port", "Serve the console on this loopback port; auto takes 4318 if it is free.", "APUS_CONSOLE_PORT"))
    var console: String?
    @Option(
        help: .shop("tell|ask|act", "Run a healer, which notifies, waits for approval, or remediates.", "APUS_HEAL"))
    var heal: String?
    @Option(help: .shop("file", "The healer's playbooks, in YAML.", "APUS_PLAYBOOKS", default: "the built-in ones"))
    var playbooks: String?
    @Flag(help: .shop(nil, "Use mutual TLS, and let only the order service call the payment service.", "APUS_MESH=1"))
    var mesh: Bool = false

    @Flag(help: "Has no effect, because the data is always partitioned by buyer.")
    var partitioned: Bool = false
    @Option(
        help: .shop(
            "duration", "Remove the working records of orders, and mail files, after a time such as 12h or 30d.",
            "SHOP_RETENTION"))
    var retention: String?

    @Option(help: .shop("url", "RabbitMQ, as an amqp:// URL.", "BROKER_URL", default: "an embedded log"))
    var broker: String?
    @Option(
        help: .shop(
            "url",
            "The mail server: smtp://user:password@host:587 or smtps://…, with an optional ?ca=FILE or ?tls=off.",
            "SMTP_URL", default: "files in mail/"))
    var smtp: String?
    @Option(
        help: .shop(
            "address", "The sender of the mails, whose name also signs them.", "MAIL_FROM",
            default: MailSettings.defaultSender))
    var mailFrom: String?
    @Option(
        help: .shop(
            "where", "Cache the catalogue and carts: off, memory, redis (REDIS_URL), or a redis:// URL.",
            "SHOP_CACHE", default: "off"))
    var cache: String?
    @Option(help: .shop("rows|crdt", "A crdt merges carts with other replicas.", "SHOP_CARTS", default: "rows"))
    var carts: String?
    @Option(
        help: .shop(
            "host:port",
            "Where other replicas fetch carts; cart-2 uses the next port. It needs --mesh.",
            "SHOP_CART_LISTEN"))
    var cartListen: String?
    @Option(
        help: .shop("host:port,…", "The --cart-listen of the other replicas; + joins instances.", "SHOP_CART_PEERS"))
    var cartPeers: String?
    @Option(help: .shop("name", "Run as this site of --sites. The data remembers it.", "SHOP_SITE"))
    var site: String?
    @Option(
        help: .shop("file", "The file that lists all sites; the first one begins with all the stock.", "SHOP_SITES"))
    var sites: String?

    @Option(help: .shop("url,…", "The members of `apus server` or etcd.", "APUS_ENDPOINTS", default: "embedded"))
    var endpoints: String?
    @Option(help: .shop("name:password", "The user of the control plane.", "APUS_USER"))
    var user: String?
    @Option(help: .shop("file", "The CA certificates that verify the members, a PEM file.", "APUS_CACERT"))
    var cacert: String?
    @Option(help: .shop("file", "The client certificate, a PEM file.", "APUS_CERT"))
    var cert: String?
    @Option(help: .shop("file", "The key of the client certificate, a PEM file.", "APUS_KEY"))
    var key: String?

    var bindings: [Binding] {
        [
            ("--host", "APUS_HOST", host),
            ("--port", "APUS_PORT", port),
            ("--public-url", "APUS_PUBLIC_URL", publicURL),
            ("--cors-origins", "APUS_CORS_ORIGINS", corsOrigins),
            ("--log-level", "APUS_LOG_LEVEL", logLevel),
            ("--console", "APUS_CONSOLE_PORT", console),
            ("--heal", "APUS_HEAL", heal),
            ("--playbooks", "APUS_PLAYBOOKS", playbooks),
            ("--mesh", "APUS_MESH", mesh ? "1" : nil),
            ("--retention", "SHOP_RETENTION", retention),
            ("--broker", "BROKER_URL", broker),
            ("--smtp", "SMTP_URL", smtp),
            ("--mail-from", "MAIL_FROM", mailFrom),
            ("--cache", "SHOP_CACHE", cache),
            ("--carts", "SHOP_CARTS", carts),
            ("--cart-listen", "SHOP_CART_LISTEN", cartListen),
            ("--cart-peers", "SHOP_CART_PEERS", cartPeers),
            ("--site", "SHOP_SITE", site),
            ("--sites", "SHOP_SITES", sites),
            ("--endpoints", "APUS_ENDPOINTS", endpoints),
            ("--user", "APUS_USER", user),
            ("--cacert", "APUS_CACERT", cacert),
            ("--cert", "APUS_CERT", cert),
            ("--key", "APUS_KEY", key),
        ]
    }
}

struct InstanceFlags: VariableFlags {
    @Option(
        help: .shop(
            "part,…", "Run only these, or `gateway`; cart, inventory, payment and order go together.",
            "APUS_COMPONENTS", default: "all"))
    var only: String?
    @Option(
        help: .shop(
            "plan", "1 to 16 of each component without partitions, or user=2,auth=3.", "SHOP_INSTANCES", default: "1"))
    var instances: String?
    @Option(help: .shop("1-999", "The number of the first instance.", "SHOP_NUMBER", default: "1"))
    var number: String?
    @Option(
        help: .shop(
            "text", "Appended to the names of the instances.", "SHOP_NAME",
            default: "the --internal-host, unless that is the loopback"))
    var name: String?
    @Option(
        help: .shop(
            "address", "The address at which other processes call the components.", "APUS_INTERNAL_HOST",
            default: "127.0.0.1"))
    var internalHost: String?
    @Option(
        help: .shop(
            "number", "The private port, which all components of the process share.",
            "SHOP_INTERNAL_PORT", default: "a free one"))
    var internalPort: String?

    var bindings: [Binding] {
        [
            ("--only", "APUS_COMPONENTS", only),
            ("--instances", "SHOP_INSTANCES", instances),
            ("--number", "SHOP_NUMBER", number),
            ("--name", "SHOP_NAME", name),
            ("--internal-host", "APUS_INTERNAL_HOST", internalHost),
            ("--internal-port", "SHOP_INTERNAL_PORT", internalPort),
        ]
    }
}

extension ArgumentHelp {
    fileprivate static func shop(_ value: String?, _ text: String, _ variable: String, default standard: String? = nil)
        -> Self
    {
        let details: String = "Environment: \(variable)." + (standard.map { " Default: \($0)." } ?? "")
        return ArgumentHelp(text, discussion: details, valueName: value)
    }
}
