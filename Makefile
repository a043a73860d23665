# `make help` lists what there is. Everything a target needs that is not Go
# or Node.js is installed by `make deps`, into the system (apt) or into .tools/.
# test/README.md explains the build tags `full` and `long`.

SHELL       := /bin/bash
COMMIT      := $(shell git describe --always --exclude='*' --abbrev=8 --dirty=.dirty 2>/dev/null)
VERSION     ?= $(shell cat cmd/srsx/VERSION)$(addprefix +,$(COMMIT))
LDFLAGS     := -s -w -X main.version=$(VERSION)
TOOLS       := $(CURDIR)/.tools/bin
AGAIN       := test/tools/again.sh
OFFLINE     := -exec $(CURDIR)/test/tools/offline.sh
GOLANGCI    := $(TOOLS)/golangci-lint
GOLANGCI_V  := v2.16.0
BENCHSTAT   := $(TOOLS)/benchstat
BENCHSTAT_V := v0.0.0-20260929162123-406019bb8b68
CYCLONEDX   := $(TOOLS)/cyclonedx-gomod
CYCLONEDX_V := v1.10.0
NFPM        := $(TOOLS)/nfpm
NFPM_V      := v2.49.1
UNIT        := ./cluster/... ./cmd/... ./fsm/... ./lb/... ./proxy/...
# These start no goroutine, and the race detector makes their generated tests ten times slower.
SERIAL      := ./proxy/media/... $(addprefix ./proxy/,session/failover channel/mediafile http/hls/continuity http/hls/link)
# Its tests run whole peers. Under the race detector, four of them keep two cores busy, and more would only time out.
BUSY        := ./cmd/srsx/agent
# These have targets of their own.
SUITES      := $(addprefix ./test/,bench e2e kit/judge kit/netns real spelling)
# The packages of the first list that are not in the second.
except       = $$(go list -tags full $(1) | grep -vxF "$$(go list -tags full $(2))")
HARNESS     := $(call except,./test/...,$(SUITES))
# The folders that have tests with a build tag.
tagged       = $(sort $(dir $(addprefix ./,$(shell git grep -l '^//go:build.*$(1)' -- '*_test.go'))))
FUZZTIME    ?= 500000x
BENCHTIME   ?= 500ms
COUNT       ?= 6
RUNS        ?= 1
SOAK        ?= 1h
SPELLINGS   ?= 40
SEED        ?= 1
PARALLEL    ?= 4
PACKAGES    ?= ./...

export CGO_ENABLED ?= 0
# With the same flags everywhere, the binary and the tests share what the compiler has built.
# Both are linked without DWARF, so the compiler need not write it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

.DEFAULT_GOAL := help
.PHONY: help build install run test stalls test-all long real deps lint cross unit race unraced simulate mutate e2e e2e-long judge shows spellings
.PHONY: fault faults chaos soak healthy fuzz bench bench-details bench-micro bench-quick tidy-check release manifests clean

# Prints a heading, and some targets with their comments. test/arch checks that none is left out.
group = printf '\n%s\n' '$(1)'; for t in $(2); do sed -n "s/^$$t:.*\#\# /  $$t~/p" Makefile; done | tr '~' '\t' | expand -t 17
help:
	@$(call group,Every day,build run test lint test-all)
	@$(call group,Set up and ship,deps install release clean)
	@$(call group,One kind of test,unit race unraced e2e shows spellings judge fault manifests tidy-check)
	@$(call group,Look for rare faults,simulate stalls fuzz mutate faults chaos)
	@$(call group,Before a release,long real e2e-long soak healthy cross)
	@$(call group,Measure,bench bench-quick bench-details bench-micro)

build: ## build bin/srsx, one static binary
	@echo "building bin/srsx $(VERSION); the first build downloads and compiles its libraries, which takes a minute or two"
	@test/tools/build.sh -trimpath -ldflags '$(LDFLAGS)' -o bin/srsx ./cmd/srsx

# An up-to-date binary is not built again: it may have its own VERSION, and sudo often hides Go.
install: bin/srsx ## install under PREFIX (/usr/local); packagers also set DESTDIR
	docs/deploy/package/install.sh

bin/srsx: go.mod $(shell find cluster cmd fsm lb proxy -name testdata -prune -o -type f -print)
	$(MAKE) build

run: build ## a cluster on this machine, with test clips and failures to try
	exec bin/srsx demo

# Many tests wait for sockets and timers, so more packages run at once than there are cores, and test/e2e starts first.
# It builds the binary, so the packages of that are compiled before, and not twice. make lint runs vet.
FIRST_TIER := GOGC=200 go test -vet=off -p 6
test: ## the tests that need only Go; on two cores 8 to 11 minutes at first, then 3 to 4
	GOGC=200 go list -export ./cmd/srsx >/dev/null
	$(FIRST_TIER) ./test/e2e ./...
	@echo "make test-all adds linters, the race detector, slow tests, Redis, real origins, decoders and a browser. It needs Debian, root and Node.js 26."

stalls: ## make test while its processes are stopped at random moments; SEED=n (1), TAGS=full, PACKAGES=./...
	STALL_SEED=$(SEED) $(FIRST_TIER) -tags '$(TAGS)' -timeout 30m -count=1 -exec $(CURDIR)/test/tools/stall.sh $(PACKAGES)

# race and unraced include the tests of `make test`.
# bench-quick runs alone: beside other work, its sessions take longer to set up, and it then counts more periodic work.
# The shows come last, so that the last lines name the origins that are missing.
test-all: deps tidy-check lint race unraced manifests judge e2e spellings ## all that must hold; installs what it needs, as root on Debian; 25 minutes
	$(MAKE) --no-print-directory bench-quick
	$(MAKE) --no-print-directory fault
	$(MAKE) --no-print-directory shows

long: deps cross e2e-long fuzz faults chaos soak healthy ## what is slow by nature; over five hours
	go test -tags full,long -count=1 -parallel 4 -timeout 30m $(filter-out ./test/%,$(call tagged,[^!]long))

# Without a package argument, go test also prints the summary of a run that passes.
real: SEEDS ?= 20
real: judge ## whole shows on real origins; SEEDS=n (20) from SEED=n (1), ORIGIN=srs or a version, PARALLEL=n (4); two hours, then a channel for SOAK (1h)
	go test -C test/kit/origintest -tags full -count=1
	go test -C test/real -tags full -count=1 -timeout 12h -parallel $(PARALLEL) -seed $(SEED) -seeds $(SEEDS) -origin '$(ORIGIN)' -skip Marathon
	go test -C test/e2e -tags full,long -count=1 -timeout 1h -run 'Guides|Readme'
	go test -C test/real -tags full -count=1 -timeout 25h -v -run Marathon -duration $(SOAK) -origin '$(ORIGIN)'

deps: $(GOLANGCI) ## install the real parts: origins, encoders, players, browser
	test/tools/install.sh

$(GOLANGCI):
	GOBIN=$(TOOLS) $(AGAIN) go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_V)

lint: $(GOLANGCI) ## golangci-lint and the style rules of test/arch for Go; ESLint and a type check for JavaScript
	$(GOLANGCI) run ./...
	go test ./test/arch -run 'SideEffects|Nolint'
	test/tools/js/lint.sh

cross: ## compile for the other platforms of a release, and the tests of `make test` for macOS
	GOOS=linux GOARCH=arm64 go build -o /dev/null ./cmd/srsx
	GOOS=darwin GOARCH=arm64 go build -o /dev/null ./cmd/srsx
	GOOS=darwin GOARCH=arm64 go vet ./...

tidy-check: ## check that go.mod and go.sum are tidy
	go mod tidy -diff

# Tests on real sockets mostly wait, so more of them run at once than there are cores.
unit: ## unit, contract and layout tests, also those that need `make deps`
	go test -tags full $(OFFLINE) -p 8 -parallel 8 -timeout 15m $(UNIT)
	go test -tags full -p 8 -parallel 8 -timeout 15m $(HARNESS)

# Fewer garbage collections save much of the time of the compiler, the linker and the tests.
race: export CGO_ENABLED = 1
race: export GORACE = atexit_sleep_ms=0
race: export GOGC = 400
race: ## the unit tests under the race detector
	go test -tags full $(OFFLINE) -race -p 3 -parallel 8 -timeout 20m $(call except,$(UNIT),$(SERIAL) $(BUSY))
	go test -tags full $(OFFLINE) -race -parallel 4 -timeout 20m $(BUSY)

unraced: ## what `make race` leaves out of the unit tests
	go test -tags full -p 3 -parallel 8 -timeout 15m $(SERIAL) $(call tagged,!race) $(HARNESS)

# The overlay makes a seed repeat. The first run compiles Go's own packages again, which takes a few minutes.
OVERLAY  := .tools/repeatable
ONE_SEED := $(if $(filter file,$(origin SEED)),,-seed $(SEED))
simulate: SEEDS ?= 10000
simulate: TEST ?= TestSeeds|TestLaws|TestRunsRepeat
simulate: ## clusters on a fake clock and network; SEEDS=n (10000, 40 minutes), or replay one with TEST=TestLaws SEED=n
	flags='-tags repeatable -overlay $(OVERLAY)/overlay.json'; \
	test/tools/repeatable.sh $(OVERLAY) || { flags=; echo 'Going on without the overlay: two runs of a seed may differ.'; }; \
	go test -vet=off $$flags -count=1 -timeout 2h ./test/simulation -run '^($(TEST))$$' -v -seeds $(SEEDS) -days $(SEEDS) $(ONE_SEED)

mutate: ## inject bugs one at a time and check that a test catches each
	go test -tags full,long -count=1 -timeout 30m ./test/mutation -v

e2e: build ## the real binary, real origins and encoders, hosts in network namespaces
	go test -tags full -count=1 -timeout 30m -parallel 12 ./test/kit/netns ./test/e2e

# These media tests also run with other values of -relay-tick.
TICKED := PlaysByEveryProtocol|BytesAreThoseOfTheOrigin|RelayedMessageForMessage|PublishedAgainOnItsConnection|LeaderIsKilledWhileStreamsFlow|ConnectedClientsAreServed
e2e-long: build $(CYCLONEDX) $(NFPM) ## e2e with full crowds, releases, upgrades, the long split, other ticks and time limits
	go test -tags full,long -count=1 -timeout 60m -parallel 6 -skip 'InTime$$' ./test/e2e
	go test -tags full,long -count=1 -timeout 30m -parallel 1 -run 'InTime$$' ./test/e2e -timed
	for tick in 0 20ms; do TEST_PROXY_RELAY_TICK=$$tick go test -tags full -count=1 -timeout 10m -parallel 4 -run '$(TICKED)' ./test/e2e || exit; done

judge: ## test the judge of media with damaged recordings
	go test -tags full ./test/kit/judge

# The table of origins judges no pauses, so more of its checks run at once.
shows: ## a few fixed shows on the real origins of this machine
	go test -C test/real -tags full -count=1 -timeout 20m -parallel 8 -run TableOfOrigins
	go test -C test/real -tags full -count=1 -timeout 20m -parallel $(PARALLEL) -busy -skip 'TableOfOrigins|Seeds|DrawnLines|HardLines|HardChanges|RTSPEvents|KnownFailures|Verdict|ChannelEvents|StrictPlayers|ReplacedInTurn|WholeHosts|Marathon'

spellings: ## other spellings of guarded streams at real origins; SPELLINGS=n of each kind (40), SEED=n, SRSX=PATH or COMMIT
	go test -C test/spelling -tags full -count=1 -timeout 3h -parallel 4 -spellings $(SPELLINGS) -seed $(SEED) -srsx '$(SRSX)'

fault: ## one fault of chaos, which keeps its harness working
	report=$$(go test -tags full,long -count=1 -timeout 10m -run 'Faults/^SIGSTOP_of_the_leader$$' ./test/chaos); code=$$?; \
	echo "$$report"; [[ $$code == 0 && $$report != *'no tests to run'* ]]

faults: ## a short form of chaos
	go test -tags full,long -count=1 -timeout 10m -parallel 2 ./test/chaos

chaos: simulate mutate ## inject every kind of fault into a cluster; writes its tables to test/artifacts
	go test -tags full,long -count=1 -timeout 3h -parallel 2 -run 'Faults|Redis' ./test/chaos -v -full -runs $(RUNS)

soak: ## a cluster for an hour, or SOAK=10m; writes its table and heap profiles to test/artifacts
	mkdir -p test/artifacts
	go test -tags full,long -count=1 -timeout 25h -run TimeGoesBy ./test/chaos -v -artifacts -outputdir test/artifacts -soak $(SOAK)

healthy: ## healthy streams for an hour, or SOAK=10m, without a false alarm
	go test -C test/real -tags full -count=1 -timeout 25h -run VerdictOfHealthyStreams -healthy $(SOAK) -origin '$(ORIGIN)'

fuzz: ## every fuzz target for FUZZTIME executions each (500000x)
	test/tools/fuzz.sh $(FUZZTIME)

BENCH := go test -tags full -run '^$$' -benchtime 1x -timeout 2h ./test/bench
bench: ## measure, and write the figures of performance.md, scale.md and the README; 20 minutes on an idle machine
	mkdir -p test/artifacts
	set -o pipefail; $(BENCH) -bench Figures -publish | tee test/artifacts/figures.txt

bench-details: ## print all figures, also those that the manual leaves out
	$(BENCH) -bench Details

MICRO := test/artifacts/bench.txt
bench-micro: $(BENCHSTAT) ## micro-benchmarks, COUNT times each (6), summed up by benchstat; BEFORE=FILE compares
	mkdir -p $(dir $(MICRO))
	go test -tags full -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) -count $(COUNT) -timeout 1h $(UNIT) >$(MICRO) || { cat $(MICRO); exit 1; }
	$(BENCHSTAT) $(BEFORE) $(MICRO)

$(BENCHSTAT):
	GOBIN=$(TOOLS) $(AGAIN) go install golang.org/x/perf/cmd/benchstat@$(BENCHSTAT_V)

bench-quick: ## check the limits on system calls, allocations and memory; one minute
	go test -tags full -count=1 -parallel 3 -v ./test/bench

manifests: ## validate docs/deploy against the Kubernetes API types
	cd test/deploy && go test ./...

release: $(CYCLONEDX) $(NFPM) ## packages, archives, checksums and bills of materials, into dist/; PLATFORMS=linux/amd64 for some
	.ci/release $(VERSION) $(PLATFORMS)

$(CYCLONEDX):
	GOBIN=$(TOOLS) $(AGAIN) go install github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@$(CYCLONEDX_V)

$(NFPM):
	GOBIN=$(TOOLS) $(AGAIN) go install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_V)

clean: ## remove what was built
	rm -rf bin dist .tools test/artifacts
