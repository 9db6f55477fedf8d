# `make run` starts the order platform, `make check` tests a change, and `make help` lists the other targets.

SHELL := /bin/bash

PORT ?= 8080
DATA ?= shop-data
# The port of the console; auto takes 4318 if it is free, and empty starts none.
CONSOLE ?= auto
# release is faster, and takes twice as long to build.
CONFIGURATION ?= debug
# Where `make install` puts bin/apus, lib/apus and share/apus.
PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)

# How many Raft clusters are simulated.
SEEDS ?= 2000

# How long the shop is explored, in minutes. All single faults are tried even if they take longer.
export APUS_EXPLORE_MINUTES ?= 45

# How long a cluster of real processes is attacked, and from which seed.
ATTACK_SECONDS ?= 300
SEED ?= 1

# How long the control plane and etcd are soaked, each.
SOAK_SECONDS ?= 240

# How long the thread sanitizer watches. Its first seed is random unless SEED is given.
TSAN_SECONDS ?= 20

# Tests and benchmarks use the Python packages and programs that scripts/prepare installs.
export PATH := $(shell scripts/prepare --path)

# The benchmarks to run. Only the command line sets it, because some systems have a NAME in the environment.
NAME =

.PHONY: help install run run-cluster flash-sale profile-orders package check release-check test test-system prove prove-shop prove-package attack simulate resilience-figures tsan bench smoke soak format reference docs lint tidy clean

help:
	@echo 'Run:'
	@echo '  install             build and install apus, for `apus new` and `apus dev`;  PREFIX=~/.local CONFIGURATION=debug'
	@echo '  run                 build and start the order platform;  PORT=8080 CONSOLE=auto DATA=shop-data CONFIGURATION=debug'
	@echo '  run-cluster         the same as 13 processes, with three control-plane nodes;  PORT=8080 (and 8081) DATA=shop-cluster-data'
	@echo '  flash-sale          10,000 buyers for 100 units, with a page to watch;  PORT=8080'
	@echo '  package             build a Debian package and an archive of apus and shop, in dist/'
	@echo 'Check a change:'
	@echo '  check               lint, build and test what the change affects;  BASE=main FILES= SYSTEM=1 DRY_RUN=1'
	@echo '  test                build and run the tests that need no other server, and no root'
	@echo '  test-system         the tests with real servers and clients, which `scripts/prepare test` installs'
	@echo '  format              format the Swift sources'
	@echo '  reference           generate the pages of commands, variables and metrics in docs/reference'
	@echo '  docs                build the API reference of ApusApp, ApusStock and ApusTesting with DocC, in .build/docs'
	@echo '  lint                lint the sources, the scripts and the workflows'
	@echo '  tidy                check the package layout and the lint rules of the project'
	@echo '  smoke               place orders with curl, as docs/shop/shop.md does'
	@echo '  simulate            run simulated Raft clusters with faults;  SEEDS=2000'
	@echo '  tsan                run channels and locks under the thread sanitizer;  TSAN_SECONDS=20 SEED='
	@echo '  clean               remove all build products'
	@echo 'Check a release:'
	@echo '  release-check       build the package and check it against earlier releases;  PARTS="guides public package smoke samples tutorial"'
	@echo '  prove               run the labs, and every test and search at full size, as root, in shards of under an hour;  SHARD=raft APUS_SEED=7 PROVE_SEEDS=100000'
	@echo '  prove-shop          the shards that explore the shop and its planted mistakes;  APUS_EXPLORE_MINUTES=45'
	@echo '  prove-package       the shards that test the package, its units, the image, Apus as a dependency, and three sites, as root'
	@echo '  attack              inject faults into three members of the control plane, as root;  ATTACK_SECONDS=300 SEED=1'
	@echo 'Measure:'
	@echo '  bench               compare with the peers on this machine;  PACKAGE=DIRECTORY'
	@echo '                      NAME=… runs one of bookings, cache, channels, dns, features, gateway, grpc, kv, log, mesh, messages,'
	@echo '                      orders, raft, resilience, rpc, shards, sql, telemetry and transactions, or one of these:'
	@echo '    NAME=anomaly      score the anomaly detector on synthetic series, noise and public data;  NAB=DIRECTORY CLOUD=DIRECTORY'
	@echo '    NAME=edge         take a fleet through updates and failures;  EDGE_NODES=5000 EDGE_SECONDS=600 CONFIGURATION=debug'
	@echo '    NAME=growth       memory, start time, audit and disk of the shop at 50,000 and 500,000 orders'
	@echo '    NAME=healing      faults, bad deploys, overload and a busy core under the healer;  HEALING_SEEDS="1 2 3" FAULT=deploy'
	@echo '    NAME=scale        the shop on 1, 2 and 4 partitions under equal CPU caps, and a resharding;  PROGRAMS=DIRECTORY'
	@echo '    NAME=sites        order rate and failover times of three sites, as root;  SITE_SEEDS="1 2 3"'
	@echo '  profile-orders      profile an order, as root'
	@echo '  resilience-figures  simulate overload and faults with and without the policies'
	@echo '  soak                put a long, steady load on the control plane, then on etcd;  SOAK_SECONDS=240'

install:
	@scripts/prepare
	scripts/build --configuration $(CONFIGURATION) --product apus
	@scripts/install "$(PREFIX)" "$$(swift build --configuration $(CONFIGURATION) --show-bin-path)/apus"

run:
	@scripts/prepare
	scripts/build --configuration $(CONFIGURATION) --product shop
	@exec "$$(swift build --configuration $(CONFIGURATION) --show-bin-path)/shop" run --port $(PORT) --data "$(DATA)" \
		$(if $(CONSOLE),--console $(CONSOLE))

# This has its own data directory, because `make run` uses a separate registry.
run-cluster:
	@scripts/prepare
	scripts/build --configuration $(CONFIGURATION) --product apus
	scripts/build --configuration $(CONFIGURATION) --product shop
	@exec "$$(swift build --configuration $(CONFIGURATION) --show-bin-path)/shop" cluster --port $(PORT) \
		$(if $(OTEL_EXPORTER_OTLP_ENDPOINT),,$(if $(CONSOLE),--console $(CONSOLE))) \
		--data "$(if $(filter file,$(origin DATA)),shop-cluster-data,$(DATA))"

# A debug build would take a quarter of an hour to sign the buyers up.
flash-sale:
	@scripts/prepare
	scripts/build --configuration release --static-swift-stdlib -debug-info-format none --product shop
	@"$$(swift build --configuration release --show-bin-path)/shop" bench flash-sale --port $(PORT)

package:
	@scripts/prepare package
	scripts/package

check:
	@scripts/check $(if $(BASE),--base "$(BASE)") $(if $(filter 1,$(SYSTEM)),--system) $(if $(filter 1,$(DRY_RUN)),--dry-run) $(FILES)

release-check:
	@scripts/prepare test
	@scripts/prepare package
	scripts/release-check $(PARTS)

test:
	@scripts/prepare basic
	scripts/build --build-tests
	@scripts/test --tier test

# It installs nothing: `scripts/prepare test` does, and may need sudo.
test-system:
	@scripts/prepare test --list
	scripts/build --build-tests
	@Tests/System/Packaging/units.py
	@scripts/test --tier system

# scripts/prove lists the shards, and builds what each needs.
prove:
	@scripts/prove $(SHARD)

prove-shop:
	@scripts/prove explore explore-mistakes

prove-package:
	@scripts/prove package package-sites

simulate:
	@scripts/prepare
	Tests/Simulation/scripts/simulate --seeds $(SEEDS)

attack:
	@scripts/prepare
	scripts/build --product attack
	scripts/build --product AttackClock
	scripts/build --product apus
	@folder="$$(swift build --show-bin-path)"; \
	"$$folder/attack" --program "$$folder/apus server" --seconds $(ATTACK_SECONDS) --seed $(SEED)

# Simulates the policies in combination, for the table of Benchmarks/Base/resilience/RESULTS.md.
resilience-figures:
	@scripts/prepare
	scripts/build --build-tests
	@APUS_PROVE=1 swift test --skip-build --filter 'ResilienceTests\.SimulationTests' 2>&1 | grep -aE '^\||✘|error:'; test $${PIPESTATUS[0]} -eq 0

# Only Primitives and Channels are built. A planted race must be found, to show that the sanitizer is active.
tsan:
	@scripts/prepare
	scripts/build --sanitize=thread --scratch-path .build-tsan --product channels-stress
	@stress=.build-tsan/debug/channels-stress; \
	export TSAN_OPTIONS="halt_on_error=1 suppressions=$(CURDIR)/scripts/thread-sanitizer.txt"; \
	if "$$stress" plant-a-race 2> /dev/null; then \
		echo 'the thread sanitizer missed a planted race' >&2; exit 1; \
	fi; \
	timeout 300 "$$stress" $(TSAN_SECONDS) $(if $(filter file,$(origin SEED)),,$(SEED))

bench:
	@scripts/bench $(NAME)

profile-orders:
	@scripts/prepare profile
	Benchmarks/Programs/orders/ordersprofile.py

# 10,000 leases, 10,000 watchers and 1,000,000 keys, on the control plane and on etcd 3.5.1.
soak:
	@scripts/prepare bench
	Benchmarks/ControlPlane/soak/run.py --seconds $(SOAK_SECONDS)

smoke:
	@scripts/prepare
	scripts/build --product shop
	Tests/System/scripts/smoke "$$(swift build --show-bin-path)/shop"

format:
	swift format format --in-place --parallel --recursive Package.swift Sources Tests Examples Benchmarks/*

reference:
	@scripts/prepare
	scripts/build --product apus
	scripts/build --product shop
	scripts/reference

docs:
	@scripts/prepare
	scripts/build --target ApusTesting
	scripts/build --target ApusStock
	scripts/docs

lint:
	swift format lint --strict --parallel --recursive Package.swift Sources Tests Examples Benchmarks/*
	@scripts/prepare lint
	scripts/lint

tidy:
	scripts/tidy

clean:
	rm -rf .build .build-prove .build-simulate .build-tsan dist
