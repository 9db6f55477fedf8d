import ApusEtcdAPI
import ArgumentParser

struct DelCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "del", abstract: "Delete a key or a range of keys.",
        usage: "apus ctl del <key> [<range-end>] [options]",
        discussion: "Prints the number of deleted keys.")

    @Argument(help: "The key, and the end of a range (exclusive).") var words: [String] = []
    @OptionGroup var removal: RemovalOptions
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        let response = try await session.deleteRange(try removal.request(words))
        try session.output.show(response) {
            $0.simple(response)
        } fields: {
            $0.fields(response)
        }
    }
}

struct RemovalOptions: ParsableArguments {
    @Flag(help: "All keys with this prefix.") var prefix = false
    @Flag(help: "All keys greater than or equal to the key.") var fromKey = false
    @Flag(help: "Print the deleted keys and values.") var prevKv = false
    /// In etcdctl, it only suppresses a warning.
    @Flag(help: .hidden) var range: Bool = false

    func request(_ words: [String]) throws -> EtcdDeleteRangeRequest {
        guard let key = words.first, words.count <= 2 else {
            throw CtlFailure.arguments("del command needs one argument as key and an optional argument as range_end")
        }
        var request = EtcdDeleteRangeRequest()
        (request.key, request.rangeEnd) = try KeySpan.resolve(key, words.dropFirst().first, prefix, fromKey)
        request.prevKv = prevKv
        return request
    }
}

extension CtlText {
    mutating func simple(_ response: EtcdDeleteRangeResponse) {
        line("\(response.deleted)")
        for kv in response.prevKvs { pair(kv) }
    }

    mutating func fields(_ response: EtcdDeleteRangeResponse) {
        header(response.header)
        field("Deleted", response.deleted)
        for kv in response.prevKvs { fields(kv, prefix: "Prev") }
    }
}
