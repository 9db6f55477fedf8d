import ApusDeployment
import ApusStorage
import Foundation

struct DevBuilder {
    /// The part of `swift package describe` that names the executables.
    private struct PackageOutline: Decodable {
        struct Product: Decodable {
            let name: String
            let type: [String: [String]?]
        }

        let products: [Product]
    }

    private let platform: DevPlatform
    private let product: String?
    private let copies: String
    private var environment: [String: String] = ProcessInfo.processInfo.environment
    private var executables: [String] = []
    /// The state of Package.swift when `executables` was read.
    private var manifest: FileStamp?

    init(platform: DevPlatform, product: String?) {
        self.platform = platform
        self.product = product
        copies = "\(platform.directory)/builds"
        environment["APUS_PACKAGE"] = FileManager.default.currentDirectoryPath
        // A child process cannot read the terminal, so a prompt for a password would hang.
        environment["GIT_TERMINAL_PROMPT"] = "0"
        // A run that was killed leaves its copies behind.
        try? FileManager.default.removeItem(atPath: copies)
    }

    mutating func build(number: Int) async throws -> DevBuild {
        let name = try await executable()
        // With --product, SwiftPM would keep a plan in which a later full build includes the dependencies' programs.
        let command =
            ApusSources.directory.map { ProcessCommand("\($0)/scripts/build", environment: environment) }
            ?? ProcessCommand("swift", ["build"], environment: environment)
        try await command.run(as: "swift build")
        return try await DevBuild(name, directory: "\(copies)/\(number)", environment: platform.environment)
    }

    private mutating func executable() async throws -> String {
        let stamp = FileStamp("Package.swift")
        if stamp != manifest {
            let json = try await ProcessCommand(
                "swift", ["package", "describe", "--type", "json"], environment: environment
            )
            .output(as: "swift package describe", through: platform.directory)
            executables = try JSONDecoder().decode(PackageOutline.self, from: json).products
                .filter { $0.type.keys.contains("executable") }.map(\.name)
            manifest = stamp
        }
        guard !executables.isEmpty else { throw CommandError("the package has no executable") }
        let chosen = executables.filter { product == nil || $0 == product }
        guard chosen.count == 1 else {
            throw CommandError("--product must name one of the executables \(executables.joined(separator: ", "))")
        }
        return chosen[0]
    }
}
