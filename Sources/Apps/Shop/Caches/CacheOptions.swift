import ApusRedis
import ArgumentParser

/// The flag that puts caches in front of the catalogue, the carts and the check of tokens.
struct CacheOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Caches the catalogue, carts and token checks: off, memory, or redis://user:password@host:6379/0.",
            discussion: """
                "redis" takes the URL from REDIS_URL. Give all processes of a shop the same one. Prefer the environment, \
                which other users cannot see: SHOP_CACHE. Default: off.
                """, valueName: "where"))
    var cache: String?
}

extension RunSettings {
    /// The value of `cache` that needs no server.
    static let cacheInMemory = "memory"

    /// - Throws: `ValidationError`, which never quotes the text: it may hold a password.
    mutating func readCache(_ flag: String?, _ environment: [String: String]) throws {
        guard var (text, name) = Self.pick(flag, "--cache", environment, "SHOP_CACHE") else { return }
        switch text.lowercased() {
        case "off": return
        case Self.cacheInMemory: return cache = Self.cacheInMemory
        case "redis":
            guard let named = Self.pick(nil, "", environment, "REDIS_URL") else {
                throw ValidationError("\(name): 'redis' needs the variable REDIS_URL; or give the URL itself")
            }
            (text, name) = named
        default:
            guard text.contains("://") else {
                throw ValidationError("\(name): use off, memory, redis, or a URL such as redis://127.0.0.1:6379")
            }
        }
        do {
            // It does not connect before it is used.
            _ = try RedisClient(url: text)
        } catch {
            throw ValidationError("\(name): \(error.message)")
        }
        cache = text
    }
}
