import ApusConsole
import ArgumentParser

struct ScrapeOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Keep the job's own job and instance labels; may be repeated.", valueName: "job"))
    var scrapeHonorLabels: [String] = []
    @Option(help: ArgumentHelp("Give the job's samples the time of the scrape; may be repeated.", valueName: "job"))
    var scrapeIgnoreTimestamps: [String] = []
    @Option(help: ArgumentHelp("A file with the job's bearer token; may be repeated.", valueName: "job=path"))
    var scrapeTokenFile: [String] = []
    @Option(help: ArgumentHelp("The job's user name for Basic authentication; may be repeated.", valueName: "job=name"))
    var scrapeUser: [String] = []
    @Option(help: ArgumentHelp("A file with the password of the job's user; may be repeated.", valueName: "job=path"))
    var scrapePasswordFile: [String] = []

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
        func set(_ field: WritableKeyPath<ScrapeTarget, String?>, from texts: [String], flag: String, value: String)
            throws
        {
            for text in texts {
                let parts: [String] = text.split(separator: "=", maxSplits: 1).map(String.init)
                guard parts.count == 2 else { throw ValidationError("\(flag): expected job=\(value)") }
                try change(parts[0], flag: flag) { $0[keyPath: field] = parts[1] }
            }
        }
        try set(\.tokenFile, from: scrapeTokenFile, flag: "--scrape-token-file", value: "path")
        try set(\.user, from: scrapeUser, flag: "--scrape-user", value: "name")
        try set(\.passwordFile, from: scrapePasswordFile, flag: "--scrape-password-file", value: "path")
        for target in targets {
            if target.user?.contains(":") == true {
                throw ValidationError(
                    "--scrape-user: a name has no colon; give the password with --scrape-password-file")
            } else if target.user == nil, target.passwordFile != nil {
                throw ValidationError("--scrape-password-file: the job '\(target.job)' needs --scrape-user")
            } else if target.user != nil, target.tokenFile != nil {
                throw ValidationError("the job '\(target.job)' has both --scrape-user and --scrape-token-file")
            }
        }
    }
}
