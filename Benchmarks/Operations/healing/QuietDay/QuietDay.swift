import HealingModel

/// Counts the false alarms of a simulated day for each seed among its arguments.
@main
struct QuietDay {
    static func main() {
        print("| seed | incidents | with a cause, notified | actions |\n| --- | --- | --- | --- |")
        for seed in CommandLine.arguments.dropFirst().compactMap({ UInt64($0) }) {
            let run = QuietRun(seconds: 86_400, seed: seed)
            print("| \(seed) | \(run.incidents) | \(run.notified) | \(run.actions) |")
        }
    }
}
