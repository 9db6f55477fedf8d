import ApusConsole
import ArgumentParser

/// The flags of `apus console` that change how the targets of a job are scraped.
struct ScrapeOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Keep the job's own job and instance labels; may be repeated.", valueName: "job"))
    var scrapeHonorLabels: [String] = []
    @Option(help: ArgumentHelp("Give the job's samples the time of the scrape; may be repeated.", valueName: "job"))
    var scrapeIgnoreTimestamps: [String] = []
    @Option(help: ArgumentHelp("A file with the job's bearer token; may be repeated.", valueName: "job=path"))
    var scrapeTokenFile: [String] = []

    func apply(to targets: inout [ScrapeTarget]) throws {
        func change(_ job: String, flag: String, _ body: (inout ScrapeTarget) -> Void) throws {
            let indices: [Int] = targets.indices.filter { targets[$0].job == job }
            guard !indices.isEmpty else { throw ValidationError("\(flag): no --scrape has the job '\(job)'") }
            for index in indices { body(&targets[index]) }
        }
        for job in scrapeHonorLabels { try change(job, flag: "--scrape-honor-labels") { $0.honorsLabels = true } }
        for job in scrapeIgnoreTimestamps {
            try change(job, flag: "--scrape-ignore-timestamps") { $0.honorsTimestamps = false }
        }
        for text in scrapeTokenFile {
            let parts: [String] = text.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2 else { throw ValidationError("--scrape-token-file: expected job=path") }
            try change(parts[0], flag: "--scrape-token-file") { $0.tokenFile = parts[1] }
        }
    }
}
