import ApusConsole
import ArgumentParser
import Foundation

struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top", abstract: "Show request rate, errors and latency by route, and the service call graph.",
        discussion: """
            Failing routes come first. On a terminal it refreshes until Ctrl-C; into a pipe or a file it prints once.

            Exit status: 1 if the console does not respond; 64 for an invalid flag.
            """)

    private static let interval = Duration.seconds(2)

    @Option(help: ArgumentHelp("The time window.", valueName: "duration")) var window = "1m"
    @Option(help: ArgumentHelp("Only this service.", valueName: "name")) var service: String?
    @Flag(help: "Print once on a terminal too.") var once = false
    @OptionGroup var access: ConsoleAccessOptions

    func validate() throws { _ = try ConsoleAccessOptions.duration(window, flag: "--window") }

    func run() async throws {
        let client = try access.client()
        var lines = try await client.top(window: window, service: service, format: access.format)
        guard !once, access.format == .text, isatty(STDOUT_FILENO) == 1,
            ProcessInfo.processInfo.environment["TERM"] != "dumb"
        else { return try ConsoleAccessOptions.print(lines) }
        while true {
            try draw(lines)
            try await Task.sleep(for: Self.interval)
            do {
                lines = try await client.top(window: window, service: service, format: .text)
            } catch let error as ConsoleError where error.isTemporary {
                lines = ["The console is unavailable; retrying."]
            }
        }
    }

    /// Draws over the previous frame. It sets no terminal mode, which Ctrl-C would leave behind.
    private func draw(_ lines: [String]) throws {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 2 && size.ws_col > 1
        let (rows, columns) = isKnown ? (Int(size.ws_row) - 1, Int(size.ws_col) - 1) : (23, 79)
        let shown = lines.count <= rows ? lines : lines.prefix(rows - 1) + ["… and more: apus top --once"]
        let picture = shown.map { "\($0.prefix(columns))\u{1B}[K" }.joined(separator: "\n")
        try ConsoleAccessOptions.print(["\u{1B}[H\(picture)\u{1B}[J"])
    }
}
