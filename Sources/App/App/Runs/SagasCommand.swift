import ArgumentParser

/// The command `runs`, which operates jobs, workflows and sagas. Every `App` has it.
struct SagasCommand<A: App>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "runs", abstract: "Operate jobs, workflows and sagas, whether the application runs or not.",
            subcommands: [List.self, Show.self, Retry.self, Resume.self, Cancel.self, Pause.self, Unpause.self],
            defaultSubcommand: List.self)
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "list", abstract: "List the newest runs, and the paused kinds.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @OptionGroup var filter: RunFilter
        @Option(help: "The maximum number for each component and partition, 1 to 1000.") var limit: Int = 20

        func run() async throws {
            guard (1...1_000).contains(limit) else { throw AppError.invalid("--limit: use 1 to 1000") }
            try await source.withSagaDatabases { databases in
                for table in try await RunTables.list(filter.query(limit: limit), in: databases) { printTable(table) }
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "show", abstract: "Show a run with its input, steps, results and signals.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @Argument(help: "The ID of the run, as `runs list` shows it.") var id: String

        func run() async throws {
            try await source.withSagaDatabases { databases in
                for table in RunTables.show(try await databases.findRun(id).detail) { printTable(table) }
            }
        }
    }

    struct Retry: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "retry", abstract: "Give parked runs new attempts, or make the next attempt due now.",
                discussion: "Without an ID, --status or --unfinished, it applies to parked runs.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @OptionGroup var selection: RunSelection

        func run() async throws {
            try await source.withSagaDatabases { try await selection.perform(RunAction(.retry), in: $0) }
        }
    }

    struct Resume: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "resume", abstract: "Continue jobs and workflows that have failed.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @OptionGroup var selection: RunSelection
        @Option(help: "The first step of a workflow to run again, instead of the one that failed.") var fromStep:
            String?

        func run() async throws {
            try await source.withSagaDatabases {
                try await selection.perform(RunAction(.resume, step: fromStep), in: $0)
            }
        }
    }

    struct Cancel: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "cancel", abstract: "Cancel runs. A saga compensates its steps, and a workflow cleans up.",
                discussion: "Without an ID, --status or --unfinished, it applies to parked runs.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @OptionGroup var selection: RunSelection

        func run() async throws {
            try await source.withSagaDatabases { try await selection.perform(RunAction(.cancel), in: $0) }
        }
    }

    struct Pause: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "pause", abstract: "Start no further attempts of a kind of job or workflow.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @Argument(help: "The name of the job or workflow.") var kind: String

        func run() async throws { try await source.withSagaDatabases { try await $0.setPaused(true, kind: kind) } }
    }

    struct Unpause: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "unpause", abstract: "Let a paused kind run again.")
        }

        @OptionGroup var source: AppSagaSource<A>
        @Argument(help: "The name of the job or workflow.") var kind: String

        func run() async throws { try await source.withSagaDatabases { try await $0.setPaused(false, kind: kind) } }
    }
}
