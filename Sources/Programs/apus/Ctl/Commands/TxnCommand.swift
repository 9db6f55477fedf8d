import ApusEtcdAPI
import ArgumentParser
import Foundation

struct TxnCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "txn", abstract: "Run several requests in one transaction.",
        usage: "apus ctl txn [--interactive] [options]",
        discussion: """
            Reads three parts, each ended by an empty line: comparisons, requests if all are true, requests otherwise:

              value("name") = "old"

              put name new

              get name

            Comparisons have value, version, create, mod or lease on the left, and =, !=, < or >. Requests are get, put and \
            del with their flags.
            """)

    @Flag(name: [.long, .customShort("i")], inversion: .prefixedNo, help: "Prompt for each part.") var interactive =
        false
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        var request = EtcdTxnRequest()
        request.compare = try part("compares:").map(TxnText.compare)
        request.success = try part("success requests (get, put, del):").map(TxnText.operation)
        request.failure = try part("failure requests (get, put, del):").map(TxnText.operation)
        let response = try await session.txn(request)
        try session.output.show(response, json: { try TxnText.json(response) }) {
            $0.simple(response)
        } fields: {
            $0.fields(response)
        }
    }

    private func part(_ question: String) throws -> [String] {
        if interactive { print(question) }
        var lines: [String] = []
        while let line = readLine() {
            let line = line.trimmingCharacters(in: .whitespaces)
            if line.isEmpty { return lines }
            lines.append(line)
        }
        throw CtlFailure(.invalidInput, "the input ended within a part: each ends with an empty line")
    }
}

extension CtlText {
    fileprivate mutating func simple(_ response: EtcdTxnResponse) {
        line(response.succeeded ? "SUCCESS" : "FAILURE")
        for operation in response.responses {
            line("")
            switch operation.response {
            case .responseRange(let response): simple(response)
            case .responsePut(let response): simple(response)
            case .responseDeleteRange(let response): simple(response)
            case .responseTxn(let response): simple(response)
            case nil: break
            }
        }
    }

    fileprivate mutating func fields(_ response: EtcdTxnResponse) {
        header(response.header)
        field("Succeeded", response.succeeded)
        for operation in response.responses {
            switch operation.response {
            case .responseRange(let response): fields(response)
            case .responsePut(let response): fields(response)
            case .responseDeleteRange(let response): fields(response)
            case .responseTxn(let response): fields(response)
            case nil: break
            }
        }
    }
}
