import ApusApp
import ApusConsole
import ArgumentParser

/// The flags that `shop run` and `shop cluster` share.
struct CommonOptions: ParsableArguments {
    static let corsHelp: ArgumentHelp = ArgumentHelp(
        "Origins allowed to call the shop from a browser.",
        discussion: """
            Such as https://app.example or https://*.app.example; * allows any. Environment: SHOP_CORS_ORIGINS. \
            Default: only its own.
            """,
        valueName: "origin,…")

    @Option(
        help: ArgumentHelp(
            "The URL under which clients reach the shop; its OAuth issuer.",
            discussion:
                "The same for all its processes. Environment: SHOP_PUBLIC_URL. Default: that of --host and --port.",
            valueName: "url"))
    var publicURL: String?

    @Option(
        help: ArgumentHelp(
            "Serve the console on this loopback port: traces, logs, metrics, alerts and settings.",
            discussion: """
                auto takes \(ConsoleSettings.usualPort) if it is free, otherwise any. Every request is traced unless \
                OTEL_TRACES_SAMPLER_ARG sets a ratio. SHOP_RULES names further files of alert rules, with commas, \
                and SHOP_RECEIVERS the file of alert receivers. Environment: SHOP_CONSOLE. Default: no console.
                """, valueName: "port"))
    var console: String?

    @OptionGroup var retention: RetentionOptions

    @OptionGroup(title: "Healer")
    var healing: HealingOptions

    @OptionGroup(title: "Mesh")
    var mesh: MeshOptions

    @OptionGroup(title: "PostgreSQL")
    var database: DatabaseOptions

    @OptionGroup(title: "RabbitMQ")
    var events: BrokerOptions

    @OptionGroup(title: "Mail")
    var mail: MailOptions

    @OptionGroup(title: "Caches")
    var caches: CacheOptions

    @OptionGroup(title: "Carts")
    var carts: CartOptions

    @OptionGroup(title: "Sites")
    var sites: SiteOptions

    @OptionGroup(title: "Control plane")
    var controlPlane: ControlPlaneOptions

    func added(to others: RunSettings.Given) -> RunSettings.Given {
        var flags: RunSettings.Given = others
        flags.publicURL = publicURL
        flags.console = console
        flags.retention = retention.retention
        flags.heal = healing.heal
        flags.playbooks = healing.playbooks
        flags.mesh = mesh.mesh
        flags.database = database.given
        flags.broker = events.broker
        flags.smtp = mail.smtp
        flags.mailFrom = mail.mailFrom
        flags.cache = caches.cache
        flags.carts = carts.carts
        flags.cartListen = carts.cartListen
        flags.cartPeers = carts.cartPeers
        flags.site = sites.site
        flags.sites = sites.sites
        flags.controlPlane = controlPlane.given
        return flags
    }
}
