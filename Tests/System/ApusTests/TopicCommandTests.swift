import ApusMessaging
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.timeLimit(.minutes(10))) struct TopicCommandTests {
    private let folder: TemporaryDirectory
    private let apus: String

    init() throws { (folder, apus) = (try TemporaryDirectory(), try BuiltProgram.url("apus").path) }

    /// Runs each step, which consists of the words after `apus ctl topic`, the exit status, and a part of the output.
    private func run(on broker: String, _ steps: [(words: String, status: Int32, output: String)]) async throws {
        for step in steps {
            let words = ["APUSCTL_BROKER=\(broker)", "sh", "-c", "\"$0\" ctl topic \(step.words)", apus]
            let (status, output) = try await ForeignProgram(words, in: folder.url).outcome()
            #expect(status == step.status && output.contains(step.output), "\(step.words): \(status) \(output)")
        }
    }

    @Test(.tags(.system)) func `messages that a served log has acknowledged survive a kill`() async throws {
        let (log, port) = (folder.file("log"), try await freePorts(1)[0])
        let address = "127.0.0.1:\(port)"
        let server = try BackgroundProgram([apus, "broker", "--data-dir", log, "--listen", address])
        try await server.wait(for: "listens at \(address)")
        try Data([0xFF, 0x1B]).write(to: folder.url.appending(path: "bytes"))
        try await run(
            on: address,
            [
                ("declare eu/käufe --partitions 2", 0, "Topic eu/käufe created"),
                ("declare eu/käufe mail", 0, "Group mail of eu/käufe created"),
                ("publish eu/käufe hello --id a --key k --header myName=x=y", 0, "a published at offset 0 (synced)"),
                ("publish eu/käufe --id b -w json < bytes", 0, #"{"durability":"synced","id":"b","offset":1}"#),
                ("publish eu/käufe later --delay 24h", 0, "published (synced)"),
                ("list --broker log", 1, "give --broker the host:port"),
            ])
        try await server.end(SIGKILL)
        try await run(
            on: log,
            [
                ("list", 0, "| eu/käufe |          2 |   mail |"),
                ("peek eu/käufe mail -w json", 0, #"{"body":"hello","headers":{"myName":"x=y"},"id":"a","key":"k","#),
                ("seek eu/käufe mail 1", 0, "its lag is 1"),
                ("peek eu/käufe mail -w json", 0, #"[{"body_base64":"/xs=","#),
                ("peek eu/käufe mail", 0, #"| \xff\x1b |"#),
                ("seek eu/käufe mail end", 0, "its lag is 0"),
                ("seek eu/käufe mail 2001-02-03T04:05:06+01:00", 0, "its lag is 2"),
            ])
    }

    @Test(.tags(.system)) func `a broker admits only the user who has its secret`() async throws {
        let address = "127.0.0.1:\(try await freePorts(1)[0])"
        func words(of user: String, _ words: String...) -> [String] {
            ["XDG_STATE_HOME=", "HOME=\(folder.file(user))", apus] + words
        }
        func list(as user: String) async throws -> (status: Int32, output: String) {
            try await ForeignProgram(words(of: user, "topic", "list", "--broker", address)).outcome()
        }
        let server = try BackgroundProgram(
            words(of: "ada", "broker", "--data-dir", folder.file("log"), "--listen", address))
        try await server.wait(for: "listens at")
        #expect(try await list(as: "ada").status == 0)
        let file = try FileManager.default.attributesOfItem(atPath: folder.file("ada/.local/state/apus/broker.secret"))
        #expect(file[.posixPermissions] as? Int == 0o600)

        let withoutSecret = try await list(as: "bob")
        #expect(withoutSecret.status == 1)
        #expect(withoutSecret.output.contains("the same Unix user"))

        let directory = folder.file("bob/.local/state/apus")
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try TestSecret.value.write(toFile: "\(directory)/broker.secret", atomically: true, encoding: .utf8)
        let withOwnSecret = try await list(as: "bob")
        #expect(withOwnSecret.status == 1)
        #expect(withOwnSecret.output.contains("the same Unix user"))
        try await server.end()
    }

    @Test func `dead letters are shown with their reason, and replayed`() async throws {
        let (broker, group) = (
            try EmbeddedBroker(directory: folder.file("log")), ConsumerGroup("mail", topic: "orders")
        )
        try await broker.declare(Topic("orders"))
        try await broker.declare(group)
        try await broker.publish([Message("hello"), Message("again")], to: "orders")
        try await broker.withConsumer(of: group, credit: 1) {
            for _ in 1...2 { try await $0.settle($0.receive(), .reject(reason: "no stamp")) }
        }
        try await eventually { try await broker.status(of: group).deadLetters == 2 }
        await broker.close()
        try await run(
            on: "log",
            [
                ("peek orders mail --dead", 0, "| hello | attempt 1: no stamp |"),
                ("seek orders mail 1 --dead", 0, "Dead letters left: 1"),
                ("replay orders mail", 0, "1 dead letter replayed"),
                ("lag orders -w json", 0, #""dead_letters":0,"expired":0,"group":"mail","lag":1,"topic":"orders"}]"#),
            ])
    }

    @Test func `a mistake is reported, and creates no directory`() async throws {
        try await run(
            on: "./log",
            [
                ("list", 1, "open ./log: no such file"),
                ("list --broker .", 1, "holds no topics"),
                ("declare orders --broker amqp//me:secret@127.0.0.1/shop", 128, "--broker: use host:port"),
                ("declare orders --max-age 0", 0, "created"),
                ("declare orders", 0, "unchanged"),
                ("declare orders --max-bytes 1000000", 128, "give --max-age too"),
                ("declare 'a b'", 128, "invalid topic name"),
                ("lag ordres", 1, "there is no topic 'ordres'"),
                ("peek orders post --dead", 1, "has no group 'post'"),
                ("publish orders < /dev/zero", 1, "maxBodyBytes"),
                ("seek orders mail yesterday", 128, "'yesterday' is not a position"),
            ])
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["log"])
    }

    @Test(.tags(.prove)) func `the commands work on RabbitMQ, or say why not`() async throws {
        try await run(
            on: RabbitServer.shared().url,
            [
                ("declare ctl --partitions 1", 0, "created"),
                ("declare ctl mail", 0, "created"),
                ("publish ctl hello", 0, "published (quorum)"),
                ("lag ctl mail", 0, "|   ctl |  mail |"),
                ("peek ctl mail", 1, "only dead letters"),
                ("seek ctl mail beginning", 1, "RabbitMQ cannot seek"),
            ])
    }
}
