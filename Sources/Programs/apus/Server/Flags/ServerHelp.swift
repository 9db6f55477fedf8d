import ApusEtcdAPI
import ApusObservability

enum ServerHelp {
    /// Scripts look for the first line, which is etcd's.
    static let version = """
        etcd Version: \(EtcdVersion.server)
        Served by: apus server
        Apus Version: \(ApusVersion.text)
        """

    static let text = introduction + flags() + more

    private static let introduction = """
        Usage: apus server [flags]

        Starts a node of the control plane. It serves the etcd v3 API as gRPC and JSON on one port, for etcdctl and every
        etcd client. The flags are etcd's.

        One node, to try it:
          apus server --data-dir /tmp/apus
          etcdctl put greeting hello

        Three nodes, each with its own addresses and the same --initial-cluster:
          apus server --name a --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \\
            --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379 \\
            --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380

        To add a fourth node, run `etcdctl member add d --peer-urls http://10.0.0.4:2380`, then start it with
        --initial-cluster-state existing and all four nodes in --initial-cluster.

        Write flags as `--flag value` or `--flag=value`, with one dash or two. Each can also be set in the environment: ETCD_NAME
        for --name, ETCD_LISTEN_CLIENT_URLS for --listen-client-urls. A flag takes precedence. Or set all of them in a file:
          --config-file /etc/etcd/etcd.conf.yml
              YAML with the names of the flags as keys, as for etcd. Flags and environment are then ignored.

        SIGTERM and SIGINT stop the node gracefully. Exit status: 0 after a signal, 64 for an invalid flag, 1 for any other
        failure, with one line on standard error. When the node accepts connections, it prints `client URL` on standard output.
        SIGHUP reloads the certificates, --registry-token-file and --config-key-file.

        """

    private static let more = """

        The client port also serves /health, /livez, /readyz, /metrics and /version. See docs/operations/control-plane.md.

        """

    private static func flags() -> String {
        var text = ""
        for (heading, flags) in ServerFlag.sections {
            text += "\n\(heading):\n"
            for flag in flags {
                text += "  --\(flag.name)\(standard(flag))\n"
                for line in explained(flag).wrapped(to: 112) { text += "      \(line)\n" }
            }
        }
        text += "\nAccepted for compatibility with etcd, without effect:\n"
        for flag in ServerFlag.ignored + ServerFlag.former { text += "  --\(flag.name): \(flag.help)\n" }
        return text
    }

    private static func standard(_ flag: ServerFlag) -> String { flag.standard.isEmpty ? "" : " '\(flag.standard)'" }

    private static func explained(_ flag: ServerFlag) -> String {
        switch flag.effect {
        case .used: flag.help
        case .none(let why): "\(flag.help) No effect: \(why)."
        case .unsupported(let why): "\(flag.help) Not supported: \(why)."
        }
    }
}
