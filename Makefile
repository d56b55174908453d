# Everdesk's commands. `make` alone lists them. A target's one-line help follows its `##`.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-builtin-rules --no-print-directory

# The build cache is outside the checkout, so that a fresh clone does not compile RocksDB again.
# If that directory cannot be created, ./target is used.
EVERDESK_CACHE ?= $(or $(XDG_CACHE_HOME),$(or $(HOME),/tmp)/.cache)/everdesk
export EVERDESK_CACHE
ifeq ($(strip $(CARGO_TARGET_DIR)),)
  CARGO_TARGET_DIR := $(shell mkdir -p '$(EVERDESK_CACHE)/target' 2>/dev/null && test -w '$(EVERDESK_CACHE)/target' && echo '$(EVERDESK_CACHE)/target' || echo '$(CURDIR)/target')
endif
export CARGO_TARGET_DIR

export PATH := $(EVERDESK_CACHE)/tools/bin:$(PATH):$(HOME)/.cargo/bin

# Cargo unifies features over the selected packages, so the same selection lets targets share compiled dependencies.
# See docs/adr/0050-incremental-test-builds.md.
CARGO_FLAGS := --release --locked --workspace

# Clones share the build cache, so the cache's `release/everdesk` may be another clone's. Each keeps its own copy.
BIN_DIR := $(CARGO_TARGET_DIR)/bin-$(firstword $(shell printf %s '$(CURDIR)' | cksum))
GIVEN_BIN := $(abspath $(EVERDESK_BIN))
export EVERDESK_BIN := $(BIN_DIR)/everdesk
export EVERDESK_BENCH_BIN := $(BIN_DIR)/everdesk-bench

# Compiling RocksDB is most of a clean build. Local builds link the prebuilt one if `setup` installed it; packages compile it.
# Before running cargo directly, run eval "$(make env)", or cargo compiles RocksDB.
ROCKSDB_DIR = $(if $(COMPILE_ROCKSDB),,$(shell test -e '$(EVERDESK_CACHE)/rocksdb/.version' && echo '$(EVERDESK_CACHE)/rocksdb/lib'))
ROCKSDB_ENV = $(if $(COMPILE_ROCKSDB),env -u ROCKSDB_LIB_DIR,$(if $(ROCKSDB_DIR),ROCKSDB_LIB_DIR='$(ROCKSDB_DIR)'))
CARGO = $(ROCKSDB_ENV) cargo
BUILD_RELEASE = $(ROCKSDB_ENV) scripts/build-release.sh

ARGS ?=
N ?= 1

# `make help` lists these first.
EVERYDAY := run dev run3 test unit verify fix

.PHONY: help
help: ## list the targets
	@echo 'usage: make TARGET [ARGS="..."]'
	@awk -F ':.*## ' -v everyday='$(EVERYDAY)' ' \
	  /^##@ / { rest = rest "\n" substr($$0, 5) ":\n" } \
	  /^[a-z0-9-]+:.*## / && $$1 != "help" { line = sprintf("  %-20s %s\n", $$1, $$2); \
	    if (index(" " everyday " ", " " $$1 " ")) first = first line; else rest = rest line } \
	  END { printf "\nEveryday:\n%s%s", first, rest }' $(MAKEFILE_LIST)

##@ Build and run

.PHONY: env
env: ## print the variables that let cargo use the same build cache: eval "$$(make env)"
	@echo "export CARGO_TARGET_DIR='$(CARGO_TARGET_DIR)' PATH='$(EVERDESK_CACHE)/tools/bin':\"\$$PATH\"$(if $(ROCKSDB_DIR), ROCKSDB_LIB_DIR='$(ROCKSDB_DIR)')"

.PHONY: setup
setup: ## install any missing build and test tools
	@scripts/setup.sh tools

.PHONY: setup-build
setup-build:
	@scripts/setup.sh build

# keep_binaries DIRECTORY [BINARY]. A running binary cannot be overwritten, so `install` replaces the file.
define keep_binaries
@mkdir -p '$(1)'
@for bin in everdesk everdesk-bench everdesk-chaos everdesk-delayer $(2); do if [ -f "$(CARGO_TARGET_DIR)/release/$$bin" ]; then install -m 755 "$(CARGO_TARGET_DIR)/release/$$bin" '$(1)/'; fi; done
endef

# Flushes the gigabytes that a build writes. Otherwise the writeback would stall the nodes' fsyncs during a test or benchmark.
SYNC_BINARIES = sync --file-system '$(BIN_DIR)'

.PHONY: build
build: setup-build ## build the release binaries for this machine
	@$(BUILD_RELEASE) --features bench/search --bins
	$(call keep_binaries,$(BIN_DIR))
	@echo 'built: $(EVERDESK_BIN)' >&2
	@$(if $(ROCKSDB_DIR),echo 'note: this binary needs libraries from $(ROCKSDB_DIR); for other machines use `make dist`' >&2)

.PHONY: build-server
build-server: setup-build ## build only `everdesk`, without the benchmark and the chaos tools
	@$(BUILD_RELEASE) --bin everdesk
	@install -D -m 755 '$(CARGO_TARGET_DIR)/release/everdesk' '$(EVERDESK_BIN)'
	@echo 'built: $(EVERDESK_BIN)' >&2

.PHONY: profile
profile: setup-build ## record the committed profile with which release builds optimize the message path (x86-64 Linux; needs micromamba)
	@$(ROCKSDB_ENV) scripts/profile/record.sh

.PHONY: run
run: build-server ## set up, build and start one node on 127.0.0.1:8080 with its data in ./data (ARGS goes to `everdesk start`)
	@exec '$(EVERDESK_BIN)' start $(ARGS)

.PHONY: dev
dev: setup-build ## like run, with an unoptimized build that compiles much sooner and runs slower
	@$(CARGO) build --locked -p everdesk --bin everdesk
	@install -D -m 755 '$(CARGO_TARGET_DIR)/debug/everdesk' '$(BIN_DIR)/dev/everdesk'
	@exec '$(BIN_DIR)/dev/everdesk' start $(ARGS)

.PHONY: run3
run3: build-server ## start three nodes on 127.0.0.1:8081-8083 with their data in ./data/1..3; Ctrl-C stops all
	@exec scripts/run3.sh all

.PHONY: node
node: build-server ## restart node N of run3: make node N=2
	@exec scripts/run3.sh node '$(N)'

.PHONY: clean-data
clean-data: ## delete ./data, the data of run and run3
	rm -rf ./data

##@ Test

# Tests and simulation share one build. It can simulate sockets, time and crashes, so its binaries are kept apart from those
# that `run` starts and packages ship. See docs/adr/0031-one-build-for-tests-and-simulation.md.
TEST_FLAGS := $(CARGO_FLAGS) --config scripts/test-build.toml --features in-process/sim
TEST_BIN_DIR := $(BIN_DIR)/tests
NEXTEST = EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' $(CARGO) nextest run $(TEST_FLAGS)

# Uses one cargo call, because test-only crates enable extra features and two calls would compile everything twice.
.PHONY: build-tests
build-tests: setup
	@$(CARGO) build $(TEST_FLAGS) --bins --tests
	$(call keep_binaries,$(TEST_BIN_DIR),everdesk-sim)
	@scripts/source-times.sh save
	@$(SYNC_BINARIES)

# `make test` prints the time of each stage.
TEST_STAGES := build-tests test-rust simulate test-pages test-browser

.PHONY: test
test: ## set up and run all tests and the simulation (with ARGS, which go to nextest, only those tests: make test ARGS=acked_message)
	@$(if $(ARGS),$(MAKE) build-tests test-rust,scripts/stages.sh $(TEST_STAGES))

# Selected alone, a crate under node/ would get other features and compile most dependencies again.
UNIT_FLAGS = $(if $(filter node node-% everdesk,$(P)),$(TEST_FLAGS) -E 'package(=$(patsubst node,everdesk,$(P)))',--release --locked --config scripts/test-build.toml -p '$(P)')

.PHONY: unit
unit: setup ## build and run only the unit tests of the crate P: make unit P=chat (ARGS goes to nextest)
	@$(if $(P),,$(error name a crate: make unit P=chat))
	@$(CARGO) nextest run $(UNIT_FLAGS) --profile unit --lib $(ARGS)

# Naming a test selects the same features as `build-tests`, but compiles and links only these two programs.
.PHONY: test-cluster
test-cluster: setup ## build only the server and the cluster tests, and run those that match: make test-cluster ARGS=email::
	@$(CARGO) build $(TEST_FLAGS) --bin everdesk --test cluster
	@install -D -m 755 '$(CARGO_TARGET_DIR)/release/everdesk' '$(TEST_BIN_DIR)/everdesk'
	@$(NEXTEST) --test cluster $(ARGS)

# nextest would write its report into the checkout, and only a configuration file can name another directory.
.PHONY: test-rust
test-rust:
	@mkdir -p '$(TEST_BIN_DIR)'
	@printf '%s\n' 'store.dir = "$(abspath $(CARGO_TARGET_DIR))/nextest"' 'profile.default.junit.path = "junit.xml"' >'$(TEST_BIN_DIR)/nextest.toml'
	@$(NEXTEST) --tool-config-file 'make:$(abspath $(TEST_BIN_DIR))/nextest.toml' $(ARGS)

.PHONY: test-web
test-web: build-tests test-pages test-browser ## test the web pages, also in a browser on three real nodes (ARGS goes to vitest)

.PHONY: test-pages
test-pages:
	@cd web && npx vitest run --passWithNoTests $(ARGS)

.PHONY: test-browser
test-browser:
	@cd web && EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' npx vitest run --config e2e/vitest.config.ts $(ARGS)

SEEDS ?= 30
.PHONY: sim
sim: build-tests simulate ## run and check SEEDS one-minute simulations with injected faults; default: 30 (ARGS goes to everdesk-sim)

.PHONY: simulate
simulate:
	@'$(TEST_BIN_DIR)/everdesk-sim' --seeds '$(SEEDS)' --out '$(CARGO_TARGET_DIR)/sim' $(ARGS)

# Not in CI: about two hours on two cores, after the builds. Needs root, to inject network, disk and clock faults into isolated nodes.
.PHONY: test-long
test-long: build-tests ## run the slow suites: fault-injection tests, all hostile texts, more accessibility checks, 1,000 simulated runs, 2,000 weeks, 30 minutes of chaos, an upgrade
	@$(NEXTEST) --test lab
	@EVERDESK_LONG=1 $(NEXTEST) --test cluster api::injection::api_fields
	@cd web && EVERDESK_LONG=1 npx vitest run --config e2e/vitest.config.ts screens.e2e
	@$(MAKE) simulate SEEDS=1000
	@$(MAKE) week WEEKS=2000
	@$(MAKE) chaos MINUTES=30
	@$(MAKE) upgrade-test

.PHONY: verify
verify: setup ## check formatting, lints, licenses and project rules without changing files (CI runs this and `make test`)
	cargo fmt --all --check
	python3 scripts/tidy.py
	python3 scripts/limits_tables.py --check
	python3 scripts/metrics_reference.py --check
	scripts/lint-scripts.sh
	python3 -B scripts/test_source_times.py
	cargo deny --locked --log-level error check -D unmatched-skip -D unnecessary-skip -D license-exception-not-encountered licenses bans sources
	$(CARGO) clippy $(CARGO_FLAGS) --features in-process/sim,bench/search --all-targets -- -D warnings
	@# `--all-targets` leaves out these two, even if they are named.
	$(CARGO) clippy $(CARGO_FLAGS) --features in-process/sim,bench/search --test lab --test upgrade -- -D warnings
	$(CARGO) check $(CARGO_FLAGS) --bins
	@# The fuzz targets have their own lock file. If it is outdated, run this command without `--locked`.
	cargo metadata --locked --format-version 1 --manifest-path chaos-tests/fuzz/Cargo.toml >/dev/null
	cd web && npx biome ci --error-on-warnings . && npx tsc --noEmit && node scripts/pack-widget.mjs --check && node scripts/build.mjs --check
	scripts/plugin-samples.sh --check
	scripts/profile/inputs.sh | diff scripts/profile/recorded-with.txt - || { echo 'the profile is outdated: run `make profile`' >&2; exit 1; }
	@scripts/source-times.sh save

.PHONY: web
web: setup ## build the web pages into web/dist, which is committed and compiled into the binary
	@cd web && node scripts/pack-widget.mjs && npm run --silent build

.PHONY: wasm
wasm: setup ## rebuild the committed WebAssembly modules: the example plug-ins and the widget's matcher (needs Rust's wasm32 target)
	@scripts/plugin-samples.sh
	@scripts/matcher-wasm.sh

.PHONY: api-types
api-types: build-tests ## regenerate the web pages' API types from the OpenAPI documents that the binary serves
	@cd web && EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' npm run --silent api-types

.PHONY: screenshots
screenshots: build setup ## regenerate the screenshots in docs/images, in English and Chinese
	@cd web && npx vitest run --config screenshots/vitest.config.ts $(ARGS)

.PHONY: fix
fix: setup ## format the code, generate the tables of limits and metrics, and lower the numbers in scripts/tidy-exceptions.txt
	cargo fmt --all
	cd web && npx biome check --write .
	python3 scripts/limits_tables.py
	python3 scripts/metrics_reference.py
	python3 scripts/tidy.py --fix

SEED ?= 1
MINUTES ?= 10
# With root, it also injects network, disk and clock faults. Without root, it only kills and pauses nodes on loopback.
.PHONY: chaos
chaos: build ## inject seeded faults into real nodes during chats, and check the results: make chaos SEED=1 MINUTES=10 (ARGS: everdesk-chaos --help)
	@'$(BIN_DIR)/everdesk-chaos' --seed '$(SEED)' --minutes '$(MINUTES)' $(ARGS)

SECONDS ?= 60
.PHONY: fuzz
fuzz: setup-build ## fuzz each parser for SECONDS (default: 60): make fuzz SECONDS=600 TARGET=client_frame (needs cargo-fuzz; ARGS goes to libFuzzer)
	@SECONDS_EACH='$(SECONDS)' TARGET='$(TARGET)' $(ROCKSDB_ENV) scripts/fuzz.sh $(ARGS)

.PHONY: api-test
api-test: build ## test a node with valid and invalid requests generated from its OpenAPI documents (ARGS goes to schemathesis)
	@scripts/api-test.sh $(ARGS)

.PHONY: s3
s3: build-tests ## test backup, restore and archiving against moto, an S3-compatible store (installs Python packages)
	@$(ROCKSDB_ENV) EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' scripts/s3.sh cargo nextest run $(TEST_FLAGS) -E 'test(s3_compatible_store)' --no-capture $(ARGS)

.PHONY: files-test
files-test: build-tests ## upload eight files of 100 MiB while the leader is killed, and archive and back up to SeaweedFS (needs micromamba)
	@scripts/seaweedfs.sh env $(NEXTEST) --run-ignored all --test-threads 1 -E 'test(/^data::large_files::|s3_compatible_store/)' $(ARGS)

WEEKS ?= 30
FIRST_WEEK ?= 0

.PHONY: week
week: setup ## simulate WEEKS working weeks of a team, starting with the seed FIRST_WEEK
	@EVERDESK_WEEKS='$(WEEKS)' EVERDESK_FIRST_WEEK='$(FIRST_WEEK)' $(CARGO) test $(TEST_FLAGS) --test week seeded_weeks

# The default of SEEDS is that of `make sim`.
PEOPLE_SEEDS = $(if $(filter file,$(origin SEEDS)),10000,$(SEEDS))
FIRST_SEED ?= 0

.PHONY: people
people: setup ## compare SEEDS random scenarios of customers and their emails with a model, from FIRST_SEED on; default: 10000
	@EVERDESK_PEOPLE_SEEDS='$(PEOPLE_SEEDS)' EVERDESK_FIRST_SEED='$(FIRST_SEED)' $(CARGO) test $(TEST_FLAGS) --test people seeded_

.PHONY: memory-test
memory-test: build-tests ## chat on a node with 2 GiB while one site fills the limits of bots and knowledge (needs root)
	@$(NEXTEST) --run-ignored only --no-capture -E 'test(/^bots::memory::/)' $(ARGS)

# The encoder does not link RocksDB, so its targets can build it alone.
ENCODER_FLAGS := --release --locked -p encoder
ENCODER_CACHE := $(EVERDESK_CACHE)/encoder

.PHONY: encoder-test
encoder-test: setup-build ## compare the encoder with Hugging Face's tokenizers and onnxruntime on real models (downloads 650 MB)
	@scripts/encoder-python.sh scripts/encoder-reference.py '$(ENCODER_CACHE)/sources'
	@ENCODER_TEST_MODELS='$(ENCODER_CACHE)/sources' cargo test $(ENCODER_FLAGS) --lib -- --ignored --nocapture $(ARGS)

.PHONY: llm-test
llm-test: build-tests ## test the LLM client and a bot against llama.cpp and a small model, which it downloads once (needs micromamba)
	@scripts/llm.sh cargo test --release --locked -p llm --test llm -- --ignored $(ARGS)
	@scripts/llm.sh env $(NEXTEST) --run-ignored only -E 'test(/^bots::services::real_llm/)'

.PHONY: channel-oracles
channel-oracles: ## regenerate the channels' test fixtures with third-party SDKs (ARGS: platforms)
	@scripts/channel-oracles.sh $(ARGS)

.PHONY: channel-samples
channel-samples: build-tests ## post other projects' message samples and a slow file to a node (SAMPLES: a folder with checkouts of pywa, python-telegram-bot and wechatpy)
	@test -d '$(SAMPLES)/pywa' || { echo 'set SAMPLES to a folder with pywa, python-telegram-bot and wechatpy'; exit 1; }
	@python3 -m venv '$(SAMPLES)/venv' && '$(SAMPLES)/venv/bin/pip' install --quiet httpx
	@'$(SAMPLES)/venv/bin/python' scripts/channel-samples.py '$(SAMPLES)'
	@CHANNEL_SAMPLES='$(abspath $(SAMPLES))/samples.json' $(NEXTEST) --run-ignored only --no-capture -E 'test(/channels::(samples|content)::/)'

.PHONY: chatwoot-test
chatwoot-test: build-tests ## import 4,000 contacts with one creation time from a Chatwoot mock whose pages come from PostgreSQL (needs Debian's postgresql)
	@scripts/postgres.sh env $(NEXTEST) --run-ignored only --no-capture -E 'test(/chatwoot::postgres::/)'

.PHONY: imap-test
imap-test: build-tests ## test the email channel, IDLE and XOAUTH2 against Dovecot (needs Debian's dovecot-imapd)
	@scripts/dovecot.sh env $(NEXTEST) --run-ignored only -E 'test(/^email::mailbox::dovecot/)'

# Not in CI. If EVERDESK_BIN is set, these end-to-end scenarios run that server and build nothing.
STORY_BUILD := $(if $(GIVEN_BIN),,build-tests)
STORY = env -C web EVERDESK_BIN='$(or $(GIVEN_BIN),$(TEST_BIN_DIR)/everdesk)' npx vitest run --config e2e/stories/vitest.config.ts

.PHONY: mail-story
mail-story: $(STORY_BUILD) ## work through a mailbox's first day as two agents in a browser, and check every recipient's inbox (needs root and Debian's dovecot-imapd and postfix)
	@scripts/dovecot.sh scripts/postfix.sh $(STORY) mail.story --reporter verbose $(ARGS)

.PHONY: bot-story
bot-story: $(STORY_BUILD) ## build a bot from a local shop's website in a browser, and look up an order while the leader is killed
	@$(STORY) bot.story --bail 1 $(ARGS)

.PHONY: engines-test
engines-test: $(STORY_BUILD) ## chat in Firefox and WebKit (needs `make engines-install`)
	@scripts/engines.sh $(STORY) engines.story $(ARGS)

.PHONY: engines-install
engines-install: ## install Debian's Firefox and WebKitGTK, and puppeteer-core (needs root)
	@scripts/engines.sh install

.PHONY: proxy-test
proxy-test: build-tests ## send the channels' HTTP and HTTPS through tinyproxy to mocks (needs Debian's tinyproxy-bin)
	@scripts/tinyproxy.sh env $(NEXTEST) --run-ignored only -E 'test(/channels::proxy::/)'

.PHONY: acme-test
acme-test: build-tests ## order and renew HTTPS certificates from Pebble, with three nodes and a killed leader (needs Debian's pebble)
	@$(NEXTEST) --run-ignored only -E 'test(/^https::acme::/)' $(ARGS)

.PHONY: zone-test
zone-test: build-tests ## kill each zone of seven nodes in turn, while visitors and agents chat through HAProxy (needs Debian's haproxy)
	@$(NEXTEST) --run-ignored only -E 'test(/^nodes::zones::/)' $(ARGS)

.PHONY: sm-tls-test
sm-tls-test: build-tests ## connect to a node with OpenSSL over both suites of RFC 8998 (needs OpenSSL 4 in PATH, e.g. from conda-forge)
	@$(NEXTEST) --run-ignored only -E 'test(/^https::openssl::/)' $(ARGS)

.PHONY: protobuf-test
protobuf-test: build-tests ## chat with a node from a Python client that protoc generates (installs Python packages)
	@EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' scripts/protobuf-python.sh

.PHONY: generated-clients-test
generated-clients-test: build-tests ## validate the OpenAPI documents, and create a ticket with generated TypeScript, Python and Java clients (downloads packages; needs a JDK and Maven)
	@EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' python3 -B scripts/generated_clients_test.py $(ARGS)

.PHONY: client-install-test
client-install-test: build-tests ## build a new project with the last commit's Rust client as a Git dependency, and chat over HTTPS (downloads crates; needs OpenSSL 3)
	@EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' python3 -B scripts/client_install_test.py

.PHONY: decrypt-test
decrypt-test: build-tests ## decrypt a node's files, archive and backup with a Python script that follows docs/internals/encrypted-files.md (installs Python packages)
	@EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' scripts/decrypt-test.sh

.PHONY: hpke-test
hpke-test: build-tests setup ## check that pyhpke can decrypt Chromium's end-to-end encrypted messages (installs Python packages)
	@EVERDESK_BIN='$(TEST_BIN_DIR)/everdesk' scripts/hpke-test.sh

.PHONY: grpc-test
grpc-test: build-tests ## read, write and watch settings over TLS with grpcurl, while the leader is killed (needs grpcurl)
	@$(NEXTEST) --run-ignored only -E 'test(/^https::grpcurl::/)' $(ARGS)

.PHONY: upgrade-test
upgrade-test: build-tests ## test a rolling upgrade from this build to a simulated next release while visitors chat (about 7 minutes after the builds)
	@$(CARGO) build $(TEST_FLAGS) --features everdesk/next --bin everdesk
	@install -m 755 "$(CARGO_TARGET_DIR)/release/everdesk" '$(TEST_BIN_DIR)/everdesk-next'
	@EVERDESK_NEXT_BIN='$(TEST_BIN_DIR)/everdesk-next' $(NEXTEST) --test upgrade --no-capture $(ARGS)

RELEASE ?= 5d1921019
MEGABYTES ?= 40
.PHONY: upgrade-release-test
upgrade-release-test: setup ## test an upgrade from the commit RELEASE to this build while visitors chat, with MEGABYTES of files (builds that commit once, unless RELEASE_BIN is its binary)
	@released=$(if $(RELEASE_BIN),'$(abspath $(RELEASE_BIN))',$$(scripts/build-commit.sh '$(RELEASE)')); \
	  $(MAKE) build-tests; \
	  EVERDESK_RELEASE_BIN=$$released EVERDESK_MEGABYTES='$(MEGABYTES)' $(NEXTEST) --test upgrade --run-ignored only --no-capture $(ARGS)

##@ Measure

.PHONY: bench
bench: build ## measure three nodes end to end over WebSockets (ARGS goes to everdesk-bench)
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' $(ARGS)

.PHONY: compare
compare: build ## benchmark against NATS JetStream with fsync, and print the ratios
	@$(SYNC_BINARIES)
	@bash bench/compare.sh $(ARGS)

.PHONY: bench-guard
bench-guard: build ## benchmark against the baseline build or the commit BASE; fails if this build is more than 5% slower
	@bash bench/guard.sh '$(BASE)' $(ARGS)

.PHONY: bench-guard-work
bench-guard-work: build ## like bench-guard, with a realistic workload; compares responses per CPU second
	@bash bench/guard.sh '$(BASE)' --work $(ARGS)

.PHONY: bench-scenarios
bench-scenarios: build ## measure thousands of connected visitors who chat with agents, send images and ask a bot
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' scenarios $(ARGS)

.PHONY: bench-capacity
bench-capacity: build ## find the highest load with a mean response under 50 ms, for this build and the commit BASE
	@$(SYNC_BINARIES)
	@test -n '$(BASE)' || { echo 'name a commit: make bench-capacity BASE=HEAD~1' >&2; exit 1; }
	@other=$$(scripts/build-commit.sh "$$(git rev-parse --verify '$(BASE)^{commit}')") && sync --file-system "$$other" && \
		'$(EVERDESK_BENCH_BIN)' scenarios --against "$$other" $(ARGS)

.PHONY: bench-requests
bench-requests: setup $(if $(GIVEN_BIN),,build) ## measure every everyday action at two sizes, also for the commit BASE (SEED, TICKETS, ONLY=REGEX)
	@other=$(if $(BASE),$$(scripts/build-commit.sh '$(BASE)'),'$(BASE_BIN)') && sync && cd web && \
		EVERDESK_BIN='$(or $(GIVEN_BIN),$(EVERDESK_BIN))' BASE_BIN="$$other" npx vitest run --config bench/vitest.config.ts

.PHONY: bench-sustained
bench-sustained: build ## hold a load for 15 minutes or 40 GB, and check that nothing is lost (ARGS="--rate N --overload-secs 60")
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' sustained $(ARGS)

.PHONY: bench-heal
bench-heal: build ## add, restart and replace the nodes of a 6 GB shard under load; fails if a send fails or a replica is copied twice
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' heal $(ARGS)

.PHONY: bench-erasure
bench-erasure: build-tests ## measure the disk I/O and time of 1 and 1,000 erasures (ARGS: GiB of rows, default 3)
	@$(CARGO) build $(TEST_FLAGS) --example erasure
	@TMPDIR='$(CARGO_TARGET_DIR)' '$(CARGO_TARGET_DIR)/release/examples/erasure' $(ARGS)

.PHONY: soak
soak: build ## run a mixed workload for an hour while nodes are killed; fails if memory, tasks or open files keep growing
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' soak $(ARGS)

.PHONY: bench-bots
bench-bots: build ## measure a bot with 10,000 entries on three nodes (ARGS="--encoder DIR" also measures messages during encoding)
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' bots $(ARGS)

.PHONY: bench-dialog
bench-dialog: build ## measure how a bot treats openers, acknowledgments and an FAQ's questions: make bench-dialog CORPORA=DIR
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' dialog-lines '$(CORPORA)/dialog-lines/test.jsonl' --faq '$(CORPORA)/covid-faq' $(ARGS)

.PHONY: bench-source
bench-source: build ## measure the memory for importing a website of 500 pages, in 9 minutes (ARGS="--pages N")
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' knowledge-source $(ARGS)

.PHONY: bench-channels
bench-channels: build ## measure 500 signed callbacks a second on three nodes, alone and beside a stalled platform
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' channels $(ARGS)

.PHONY: bench-directory
bench-directory: build ## measure address lookups and assignments with a million customers (ARGS="--customers N")
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' directory $(ARGS)

.PHONY: bench-customers
bench-customers: build ## measure the customer list, searches and an export with a million customers (ARGS="--customers N")
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' customers $(ARGS)

.PHONY: bench-reports
bench-reports: build ## measure reports in a shard with five years of conversations of 100 agents
	@'$(EVERDESK_BENCH_BIN)' reports $(ARGS)

.PHONY: bench-sites
bench-sites: build ## compare the idle CPU time of 500 sites with that of 50
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' sites $(ARGS)

.PHONY: bench-distance
bench-distance: build ## measure a shard's copy and the live lists with 80 ms between nodes (needs root)
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' distance $(ARGS)

.PHONY: bench-import
bench-import: build ## import a million messages into three nodes; fails below 5,000 a second or at 256 MiB (ARGS="--messages N")
	@$(SYNC_BINARIES)
	@'$(EVERDESK_BENCH_BIN)' import $(ARGS)

.PHONY: bench-formats
bench-formats: build ## compare JSON with Protobuf, and measure compression: make bench-formats ARGS="--corpus FILE"
	@'$(EVERDESK_BENCH_BIN)' formats $(ARGS)

.PHONY: bench-encoder
bench-encoder: setup-build ## measure the encoder against onnxruntime on the same files (downloads 570 MB)
	@cargo build $(ENCODER_FLAGS) --example encoder
	@cd '$(CARGO_TARGET_DIR)/release/examples' && for model in paraphrase-multilingual-MiniLM-L12-v2 all-MiniLM-L6-v2; do \
	  test -e '$(ENCODER_CACHE)'/converted/$$model/encoder.json || ./encoder install sentence-transformers/$$model --out '$(ENCODER_CACHE)'/converted/$$model; done
	@scripts/encoder-python.sh bench/encoder.py '$(CARGO_TARGET_DIR)/release/examples/encoder' '$(ENCODER_CACHE)'/converted/*

.PHONY: bot-accuracy
bot-accuracy: build-server ## measure the bots' matcher on public data sets: make bot-accuracy CORPORA=DIR [ENCODER=DIR]
	@python3 scripts/bot-accuracy.py '$(CORPORA)' '$(ENCODER)'

.PHONY: website-accuracy
website-accuracy: build-server ## measure bots that are built from saved websites: make website-accuracy SITES=DIR [ARGS="--encoder DIR"]
	@python3 scripts/website-accuracy.py '$(SITES)' $(ARGS)

.PHONY: bounce-accuracy
bounce-accuracy: setup ## measure how many real bounces mark the reply: make bounce-accuracy SAMPLES=DIR (maildir/bsd of sisimai/set-of-emails)
	@$(if $(SAMPLES),,$(error name a directory: make bounce-accuracy SAMPLES=DIR))
	@BOUNCE_SAMPLES='$(abspath $(SAMPLES))' $(CARGO) nextest run $(TEST_FLAGS) --lib --run-ignored only --no-capture -E 'test(public_bounces_mark_the_reply)'

.PHONY: docs
docs: setup-build ## build the API documentation of the crates and check the links of the guides
	$(CARGO) doc $(CARGO_FLAGS) --no-deps
	python3 scripts/tidy.py --only links
	@echo 'open $(CARGO_TARGET_DIR)/doc/everdesk/index.html, or start with docs/ARCHITECTURE.md'

##@ Package

deb dist dist-test docker-test: COMPILE_ROCKSDB := yes

.PHONY: test-packages
test-packages: ## render and check the Helm chart, and check the containers' start script and the systemd unit
	@scripts/setup.sh packages
	@'$(EVERDESK_CACHE)/tools/venv/bin/python' docker/helm/test.py
	@bash docker/start-test.sh
	@bash docker/systemd/test.sh

.PHONY: docker-test
docker-test: build ## build the image, start three nodes with Compose, and kill one during a chat (needs root; ARGS="--compile" builds all stages)
	@bash docker/test.sh $(ARGS)

# Not in CI. If EVERDESK_BIN is set, it tests that server and does not build this checkout.
.PHONY: k8s-test
k8s-test: $(if $(GIVEN_BIN),,build-server) ## upgrade from the commit RELEASE, scale, replace volumes and restore on a real Kubernetes (needs root and micromamba; builds that commit once, unless RELEASE_BIN is its binary)
	@released=$(if $(RELEASE_BIN),'$(abspath $(RELEASE_BIN))',$$(scripts/build-commit.sh '$(RELEASE)')); \
	  docker/kubernetes/test.sh '$(RELEASE)' "$$released" '$(or $(GIVEN_BIN),$(EVERDESK_BIN))'

.PHONY: deb
deb: build ## build the .deb for this machine's architecture
	@bash docker/deb/build.sh

.PHONY: dist
dist: build ## make a tarball with a stripped binary for other machines, the systemd unit and the example configuration
	@bash docker/dist.sh '$(EVERDESK_BIN)' '$(CARGO_TARGET_DIR)/dist'

.PHONY: dist-test
dist-test: setup dist deb ## install the tarball and the .deb on a clean Debian 12, use them over HTTPS with curl and h2load, and check the help links (needs root)
	@bash docker/dist-test.sh '$(CARGO_TARGET_DIR)'/dist/*.tar.gz '$(CARGO_TARGET_DIR)'/debian/*.deb

.PHONY: cross
cross: ## build the binary for aarch64 and run it under qemu-user (RocksDB: half an hour on two cores)
	@bash docker/cross.sh
