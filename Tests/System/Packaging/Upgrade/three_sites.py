"""Upgrades three sites, one at a time, while customers buy at all of them."""

import functools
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


def operate(scene: Scene, release: Release, *words: str, statuses: tuple[int, ...] = (0,)) -> str:
    return run(release.apus, "site", *words, "--sites", scene.map, statuses=statuses)


def drill(scene: Scene, release: Release, command: str, site: Site) -> None:
    """Repeats the command until it is complete, because it gives up on a site that is slow on a busy machine."""
    def is_complete() -> bool:
        reports.append(operate(scene, release, command, site.name, "--timeout", "30s", statuses=(0, 1)))
        return "Not complete" not in reports[-1] and "Lost: nothing." in reports[-1]

    reports: list[str] = []
    eventually(is_complete, lambda: f"apus site {command} {site.name}:\n{reports[-1]}")
    say(" ".join(reports[-1].splitlines()[:3]))


def restart_shop_and_dns(rollout: Rollout, scene: Scene, site: Site) -> None:
    hosts = zip(site.shops, site.hosts, strict=True)
    rollout.replace(site, {name: functools.partial(is_ready, PORT, host) for name, host in hosts}, rollout.new)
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


def upgrade(rollout: Rollout, directory: Path, network: Network) -> None:
    # The first site has two processes of the shop, which must stop together.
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

    for site in scene.sites:
        say(f"upgrading {site.name}")
        shoppers.sites = scene.others(site)
        drill(scene, rollout.new, "drain", site)
        # Some customers come regardless, so that the site has requests while it restarts.
        shoppers.sites = scene.sites
        restart_members(rollout, site, rollout.new)
        restart_shop_and_dns(rollout, scene, site)
        drill(scene, rollout.new, "return", site)
        verify_replication(scene)
        rollout.await_progress()

    rollout.stop_loads()
    shoppers.verify_accounts_and_cart()
    orders = verdict.final_orders(scene.diary, scene.sites)
    shoppers.verify_orders(orders)
    check({sighting.order["site"] for sighting in scene.diary.sightings} == set(NAMES), "a site has taken no order")
    side_by_side(Site.stop, scene.sites)
    verdict.judge(scene.diary, orders, audit([site.data for site in scene.sites], shop=rollout.new.shop))
