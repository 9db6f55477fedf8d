import ApusAlerting
import ApusPrimitives
import ApusText
import ArgumentParser

struct RulesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rules", abstract: "Check, test and print alert rules.",
        discussion: """
            Rule files and their tests have the format of Prometheus, the routing that of Alertmanager.

              apus rules check rules.yml --routing alertmanager.yml
              apus rules test rules.test.yml
              apus rules show > apus.rules.yml
            """,
        subcommands: [Check.self, Test.self, Show.self])

    struct Check: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Validate files, and report each error with its line.")
        @Argument(help: "Files of rules or service levels, or directories of them.") var files: [String] = []
        @Option(help: ArgumentHelp("An Alertmanager file.", valueName: "file")) var routing: String?
        @Flag(help: "Treat warnings about the Alertmanager file as errors.") var strict: Bool = false

        func validate() throws {
            guard !files.isEmpty || routing != nil else { throw ValidationError("Name a file of rules, or --routing.") }
        }

        func run() throws {
            var problems = files.flatMap { file in
                RulesCommand.problems {
                    print("\(file): \(try RuleSet(files: [file], builtIn: false).ruleCount) rule(s)")
                }
            }
            var fails: Bool = false
            if let routing {
                problems += RulesCommand.problems {
                    let warnings: [String] = try AlertRouting(file: routing).warnings
                    for warning in warnings { StandardStream.error.print("warning: \(warning)") }
                    fails = strict && !warnings.isEmpty
                    if !fails { print("\(routing): valid routing") }
                }
            }
            try RulesCommand.finish(problems)
            if fails { throw ExitCode.failure }
        }
    }

    struct Test: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Run tests in the format of `promtool test rules`.")
        @Argument(help: "Files of tests.") var files: [String]
        @OptionGroup var promQL: PromQLOptions

        func run() throws {
            var problems: [String] = []
            for file in files {
                do {
                    var tests = try RuleTestFile(file: file)
                    tests.promQLVersion = promQL.version
                    let failures = tests.run()
                    print("\(file): " + (failures.isEmpty ? "\(tests.count) passed" : "\(failures.count) failed"))
                    problems += failures
                } catch {
                    problems.append(ErrorText.describe(error))
                }
            }
            try RulesCommand.finish(problems)
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print rules as one file for Prometheus, with service levels expanded.")
        @Argument(help: "Files of rules or service levels; without any, the built-in rules.") var files: [String] = []

        func run() throws {
            try RulesCommand.finish(
                RulesCommand.problems { print(try RuleSet(files: files, builtIn: files.isEmpty).yaml, terminator: "") })
        }
    }

    private static func problems(of body: () throws -> Void) -> [String] {
        do { try body() } catch { return [ErrorText.describe(error)] }
        return []
    }

    /// Prints the problems without a prefix, so that editors can jump to `file:line`.
    private static func finish(_ problems: [String]) throws {
        guard !problems.isEmpty else { return }
        StandardStream.error.print(problems.joined(separator: "\n"))
        throw ExitCode.failure
    }
}
