import ApusEtcdAPI
import ArgumentParser
import Foundation

struct PutCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "put", abstract: "Write a key.",
        usage: "apus ctl put <key> [<value>] [options]",
        discussion: """
            apus ctl put name value
            apus ctl put name < file           the value is the content of the file
            apus ctl put name -- -7            a value that looks like a flag
            apus ctl put name value --lease=1234abcd
            """)

    @Argument(help: "Key and value.") var words: [String] = []
    @OptionGroup var write: WriteOptions
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        let request = try write.request(words) { try FileHandle.standardInput.readToEnd() ?? Data() }
        let response = try await session.put(request)
        try session.output.show(response) {
            $0.simple(response)
        } fields: {
            $0.fields(response)
        }
    }
}

struct WriteOptions: ParsableArguments {
    @Option(help: "ID of the lease to attach to the key, in hexadecimal.") var lease = "0"
    @Flag(help: "Print the previous value.") var prevKv = false
    @Flag(help: "Keep the current value.") var ignoreValue = false
    @Flag(help: "Keep the current lease.") var ignoreLease = false

    /// - Parameter input: supplies the value if it is not an argument.
    func request(_ words: [String], input: () throws -> Data?) throws -> EtcdPutRequest {
        if ignoreValue, words.count > 1 {
            throw CtlFailure.arguments("put command needs only 1 argument when 'ignore-value' is set")
        }
        guard let key = words.first, words.count <= 2 else {
            throw CtlFailure.arguments("put command needs 1 argument and input from stdin or 2 arguments")
        }
        var request = EtcdPutRequest()
        request.key = Data(key.utf8)
        if words.count == 2 {
            request.value = Data(words[1].utf8)
        } else if !ignoreValue {
            guard let value = try input() else {
                throw CtlFailure.arguments("put command needs 1 argument and input from stdin or 2 arguments")
            }
            request.value = value
        }
        guard let id = Int64(hexID: lease) else {
            throw CtlFailure.arguments("bad lease ID (\(GoText.notANumber(lease, radix: 16))), expecting ID in Hex")
        }
        request.lease = id
        request.prevKv = prevKv
        request.ignoreValue = ignoreValue
        request.ignoreLease = ignoreLease
        return request
    }
}

extension Int64 {
    init?(hexID text: String) {
        guard let value = UInt64(text, radix: 16) else { return nil }
        self = Int64(bitPattern: value)
    }
}

extension CtlText {
    mutating func simple(_ response: EtcdPutResponse) {
        line("OK")
        if response.hasPrevKv { pair(response.prevKv) }
    }

    mutating func fields(_ response: EtcdPutResponse) {
        header(response.header)
        if response.hasPrevKv { fields(response.prevKv, prefix: "Prev") }
    }
}
