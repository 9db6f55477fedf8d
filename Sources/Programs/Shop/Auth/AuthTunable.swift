import ApusApp
import ApusSecurity

enum AuthTunable {
    static let accessTokenSeconds: Setting<Int64> = Setting(
        "access_token_seconds", default: 900, in: 10...TokenLifetimes.maxOAuthAccessSeconds)
    static let refreshTokenSeconds: Setting<Int64> = Setting(
        "refresh_token_seconds", default: 30 * 86_400, in: 60...TokenLifetimes.maxRefreshSeconds)
    static let keyRotationSeconds: Setting<Int64> = Setting(
        "key_rotation_seconds", default: 30 * 86_400, in: 600...366 * 86_400)
    static let loginFreeFailures: Setting<Int64> = Setting("login_free_failures", default: 5, in: 1...1000)
    static let loginMaxPauseSeconds: Setting<Int64> = Setting("login_max_pause_seconds", default: 300, in: 1...86_400)

    static let all: [any AnySetting] = [
        accessTokenSeconds, refreshTokenSeconds, keyRotationSeconds, loginFreeFailures, loginMaxPauseSeconds,
    ]
}
