import ApusEtcdAPI
import ArgumentParser

struct CtlRoot: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus ctl",
        abstract: "Read, write and administer a control plane: `apus server`, or etcd.",
        discussion: """
            Commands, flags and output are those of etcdctl:

              apus ctl put greeting hello          write a key
              apus ctl get greeting                read it
              apus ctl get --prefix app/ -w json   read all keys with the prefix app/
              apus ctl watch --prefix app/         watch them for changes
              apus ctl endpoint status --cluster -w table
              apus ctl lock deploy -- ./deploy.sh  run a program under a lock

            The default endpoint is 127.0.0.1:2379. Flags can also be set in the environment, such as APUSCTL_ENDPOINTS or \
            ETCDCTL_ENDPOINTS.

            Exit status: 0 for success, 1 if a member rejected the request or none could be reached, 128 for invalid \
            arguments.
            """,
        subcommands: [
            GetCommand.self, PutCommand.self, DelCommand.self, TxnCommand.self, WatchCommand.self,
            CompactionCommand.self, LeaseCommand.self, LockCommand.self, ElectCommand.self, MemberCommand.self,
            EndpointCommand.self, MoveLeaderCommand.self, SnapshotCommand.self, AlarmCommand.self, DefragCommand.self,
            AuthCommand.self, UserCommand.self, RoleCommand.self, CheckCommand.self, VersionCommand.self,
            TopicCommand.self, ConfigCommand.self, ExportCommand.self, IDCommand.self,
        ])
}

struct VersionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "version", abstract: "Print the version of the compatible etcdctl, and of the API."
    )
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run() {
        print("etcdctl version: \(EtcdVersion.server)\nAPI version: 3.5")
    }
}
