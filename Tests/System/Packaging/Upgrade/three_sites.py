"""Upgrades three sites, one site and one process at a time, while customers buy at all of them."""

from pathlib import Path

import verdict
from machine import is_ready, restart_members
from network import Network
from rollout import Release, Rollout
from scene import Scene
from shoppers import Shoppers
from sites import CHEAP_HASHES, Site, audit, run
from support import NAMES, PORT, check, eventually, say, side_by_side
from times import Times


def operate(scene: Scene, release: Release, *words: str, statuses: tuple[int, ...] = (0,), file: Path | None = None) -> str:
    return run(release.apus, "site", *words, "--sites", file or scene.map, statuses=statuses)


def drill(scene: Scene, release: Release, command: str, site: Site) -> None:
    """Repeats the command until it is complete, because it gives up on a site that is slow on a busy machine."""
    def is_complete() -> bool:
        reports.append(operate(scene, release, command, site.name, "--timeout", "30s", statuses=(0, 1)))
        return "Not complete" not in reports[-1] and "Lost: nothing." in reports[-1]

    reports: list[str] = []
    eventually(is_complete, lambda: f"apus site {command} {site.name}:\n{reports[-1]}")
    say(" ".join(reports[-1].splitlines()[:3]))


def restart_shop_and_dns(rollout: Rollout, scene: Scene, site: Site) -> None:
    for name, host in zip(site.shops, site.hosts, strict=True):
        rollout.restart(site, name, rollout.new, lambda host=host: is_ready(PORT, host))
    rollout.restart(site, "dns", rollout.new, lambda: scene.named_by(site))


def verify_replication(scene: Scene) -> None:
    """A setting and a logout from each site must reach all others in the current mix of versions."""
    scene.heal()
    for site in scene.sites:
        token = scene.new_session()
        scene.page_size += 1
        site.change_setting("order/max_page", scene.page_size)
        scene.log_out(token, site)
        scene.await_setting("order/max_page", scene.page_size)
        scene.await_token(token, 401)
    say("settings and logouts from every site reach the others")


def await_warnings(rollout: Rollout, scene: Scene, present: list[str], absent: list[str]) -> None:
    def status() -> str:
        return operate(scene, rollout.new, "status", statuses=(0, 1))

    def matches(text: str) -> bool:
        return all(part in text for part in present) and not any(part in text for part in absent)

    eventually(lambda: matches(status()), lambda: f"the status has {present} and none of {absent}:\n{status()}", pause=0.5)


def await_handshakes(rollout: Rollout, scene: Scene, done: list[str], waiting: list[str]) -> None:
    """Only 0.1.0 has no TLS. With any other release, no link may fall back to the legacy handshake."""
    if not rollout.old.is_0_1_0:
        await_warnings(rollout, scene, NAMES, ["legacy", "earlier release"])
        return
    await_warnings(rollout, scene, [f"{name} has the legacy handshake on" for name in done]
                   + [f"{caller} calls {name} with the legacy handshake" for caller in done for name in waiting]
                   + [f"{name} runs an earlier release" for name in waiting],
                   [text for name in done for text in (f"calls {name} with the legacy handshake", f"{name} runs an earlier release")])


def reached_by_old_tool(rollout: Rollout, scene: Scene, file: Path) -> list[str]:
    status = operate(scene, rollout.old, "status", statuses=(0, 1), file=file)
    return [name for name in NAMES if f"{name}: unknown" not in status]


def turn_legacy_handshake_off(rollout: Rollout, scene: Scene) -> None:
    say("turning the legacy handshake off")
    unchanged = scene.map.with_name("unchanged.yaml")
    unchanged.write_text(scene.map.read_text())
    eventually(lambda: reached_by_old_tool(rollout, scene, unchanged) == NAMES, "the old tool reaches all sites")
    scene.map.write_text(f"legacyHandshake: false\n{unchanged.read_text()}")
    for site in scene.sites:
        say(f"restarting {site.name}")
        restart_shop_and_dns(rollout, scene, site)
    await_warnings(rollout, scene, NAMES, ["legacy", "earlier release"])
    verify_replication(scene)
    check(not reached_by_old_tool(rollout, scene, unchanged), "a site still accepts the legacy handshake")
    say("all links use TLS, and the old tool reaches no site")


def upgrade(rollout: Rollout, directory: Path, network: Network) -> None:
    # The first site has two processes of the shop, so that it has both versions for a while.
    scene = Scene(1, directory, network, Times(), doubled=NAMES[:1], with_members=[])
    scene.heal()
    for key, value in CHEAP_HASHES.items():
        scene.sites[0].change_setting(key, value)
        scene.await_setting(key, value)
    scene.leaver = scene.customer("leaver", scene.sites[0])
    shoppers = Shoppers(rollout, scene.diary, scene.sites)
    for site in scene.sites:
        # Most of these orders arrive at another site, which forwards them to the buyer's home.
        shoppers.add_buyer(scene.customer(f"buyer-{site.name}", site))
    rollout.await_progress()

    for count, site in enumerate(scene.sites, 1):
        say(f"upgrading {site.name}")
        shoppers.sites = scene.others(site)
        drill(scene, rollout.new, "drain", site)
        # Some customers come regardless, so that the site has requests in every mix of versions.
        shoppers.sites = scene.sites
        restart_members(rollout, site, rollout.new)
        restart_shop_and_dns(rollout, scene, site)
        drill(scene, rollout.new, "return", site)
        await_handshakes(rollout, scene, NAMES[:count], NAMES[count:])
        verify_replication(scene)
        rollout.await_progress()

    if rollout.old.is_0_1_0:
        turn_legacy_handshake_off(rollout, scene)
    else:
        eventually(lambda: reached_by_old_tool(rollout, scene, scene.map) == NAMES, "the old tool reaches all sites")

    rollout.stop_loads()
    shoppers.verify_accounts_and_cart()
    orders = verdict.final_orders(scene.diary, scene.sites)
    shoppers.verify_orders(orders)
    check({sighting.order["site"] for sighting in scene.diary.sightings} == set(NAMES), "a site has taken no order")
    side_by_side(Site.stop, scene.sites)
    verdict.judge(scene.diary, orders, audit([site.data for site in scene.sites], shop=rollout.new.shop))
