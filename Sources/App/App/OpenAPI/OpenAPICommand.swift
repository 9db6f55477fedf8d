import ApusText
import ArgumentParser

struct OpenAPICommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "openapi", abstract: "Print the OpenAPI document, without data or a server.")
    }

    func run() async throws {
        let document: [UInt8] = try await A.openAPIDocument(secrets: .current)
        StandardStream.output.print(String(decoding: document, as: UTF8.self), terminator: "")
    }
}
