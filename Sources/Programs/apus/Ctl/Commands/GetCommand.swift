import ApusEtcdAPI
import ApusPrimitives
import ArgumentParser
import Foundation

struct GetCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "get", abstract: "Read a key or a range of keys.",
        usage: "apus ctl get <key> [<range-end>] [options]",
        discussion: """
            apus ctl get name                a key and its value
            apus ctl get a c                 the keys from a to c, without c
            apus ctl get --prefix app/       all keys with the prefix app/
            apus ctl get --from-key ''       all keys
            apus ctl get name --rev=7        the value at revision 7
            """)

    @Argument(help: "The key, and the end of a range (exclusive).") var words: [String] = []
    @OptionGroup var read: ReadOptions
    @Flag(help: "Print only the values.") var printValueOnly = false
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        let response = try await session.range(try read.request(words))
        if read.countOnly, session.output.format != .fields {
            throw CtlFailure.arguments("--count-only is only for `--write-out=fields`")
        }
        if printValueOnly, session.output.format != .simple {
            throw CtlFailure.arguments("print-value-only is only for `--write-out=simple`")
        }
        try session.output.show(response, valueOnly: printValueOnly)
    }
}

struct ReadOptions: ParsableArguments {
    @Option(help: "l (linearizable) or s (serializable: may be stale).") var consistency = "l"
    @Option(help: "Sort order: ASCEND or DESCEND.") var order = ""
    @Option(help: "Sort by CREATE, KEY, MODIFY, VALUE or VERSION.") var sortBy = ""
    @Option(help: "Maximum number of keys; 0 for all.") var limit: Int64 = 0
    @Option(help: "Read at this revision; 0 for the latest.") var rev: Int64 = 0
    @Flag(help: "All keys with this prefix.") var prefix = false
    @Flag(help: "All keys greater than or equal to the key.") var fromKey = false
    @Flag(help: "Print only the keys.") var keysOnly = false
    @Flag(help: "Print only the number of keys.") var countOnly = false

    func request(_ words: [String]) throws -> EtcdRangeRequest {
        guard let key = words.first else {
            throw CtlFailure.arguments("get command needs one argument as key and an optional argument as range_end")
        }
        if keysOnly, countOnly {
            throw CtlFailure.arguments("`--keys-only` and `--count-only` cannot be set at the same time, choose one")
        }
        var request = EtcdRangeRequest()
        (request.key, request.rangeEnd) = try KeySpan.resolve(key, words.dropFirst().first, prefix, fromKey)
        request.limit = limit
        request.revision = max(rev, 0)
        request.keysOnly = keysOnly
        request.countOnly = countOnly
        switch consistency {
        case "l": break
        case "s": request.serializable = true
        default: throw CtlFailure(.badFeature, "unknown consistency flag \"\(consistency)\"")
        }
        let orders = ["": EtcdRangeRequest.SortOrder.none, "ASCEND": .ascend, "DESCEND": .descend]
        guard let order = orders[order.uppercased()] else {
            throw CtlFailure(.badFeature, "bad sort order \(self.order)")
        }
        let targets = [
            "": EtcdRangeRequest.SortTarget.key, "KEY": .key, "CREATE": .create, "MODIFY": .mod, "VALUE": .value,
            "VERSION": .version,
        ]
        guard let target = targets[sortBy.uppercased()] else {
            throw CtlFailure(.badFeature, "bad sort target \(sortBy)")
        }
        // Ascending by key is the store's default order.
        request.sortOrder = target == .key && order == .ascend ? .none : order
        request.sortTarget = target
        return request
    }
}

enum KeySpan {
    static func resolve(_ key: String, _ end: String?, _ prefix: Bool, _ fromKey: Bool) throws -> (Data, Data) {
        if prefix, fromKey {
            throw CtlFailure.arguments("`--prefix` and `--from-key` cannot be set at the same time, choose one")
        }
        if end != nil, prefix || fromKey {
            throw CtlFailure.arguments(
                "too many arguments, only accept one argument when `--prefix` or `--from-key` is set")
        }
        let all = Data([0])
        if prefix || fromKey {
            if key.isEmpty { return (all, all) }
            return (Data(key.utf8), fromKey ? all : Bytes(key).prefixEnd?.data ?? all)
        }
        return (Data(key.utf8), Data((end ?? "").utf8))
    }
}

extension CtlOutput {
    func show(_ response: EtcdRangeResponse, valueOnly: Bool = false) throws {
        try show(response) { text in
            text.simple(response, valueOnly: valueOnly)
        } fields: { text in
            text.fields(response)
        }
    }
}

extension CtlText {
    mutating func simple(_ response: EtcdRangeResponse, valueOnly: Bool = false) {
        for kv in response.kvs { pair(kv, valueOnly: valueOnly) }
    }

    mutating func fields(_ response: EtcdRangeResponse) {
        header(response.header)
        for kv in response.kvs { fields(kv) }
        field("More", response.more)
        field("Count", response.count)
    }
}
