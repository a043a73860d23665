# `make help` lists what there is. Everything a target needs that is not Go
# or Node.js is installed by `make deps`, into the system (apt) or into .tools/.
# test/README.md explains the kinds of tests, and how to run a part of them.

SHELL       := /bin/bash
COMMIT      := $(shell git describe --always --exclude='*' --abbrev=8 --dirty=.dirty 2>/dev/null)
VERSION     ?= $(shell cat cmd/srsx/VERSION)$(addprefix +,$(COMMIT))
LDFLAGS     := -s -w -X main.version=$(VERSION)
TOOLS       := $(CURDIR)/.tools/bin
GO_INSTALL  := GOBIN=$(TOOLS) test/tools/again.sh go install
GOLANGCI    := $(TOOLS)/golangci-lint
GOLANGCI_V  := v2.16.0
CYCLONEDX   := $(TOOLS)/cyclonedx-gomod
CYCLONEDX_V := v1.10.0
NFPM        := $(TOOLS)/nfpm
NFPM_V      := v2.49.1

export CGO_ENABLED ?= 0
# With the same flags everywhere, the binary and the tests share what the compiler has built.
# Both are linked without DWARF, so the compiler need not write it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

.DEFAULT_GOAL := help
.PHONY: help build run test lint test-all gate explore bench deps install release clean

help:
	@sed -n 's/^\([a-z-]*\):.*## /  \1~/p' Makefile | tr '~' '\t' | expand -t 12

build: ## build bin/srsx, one static binary
	@echo "building bin/srsx $(VERSION); the first build downloads and compiles its libraries, which takes a minute or two"
	@test/tools/build.sh -trimpath -ldflags '$(LDFLAGS)' -o bin/srsx ./cmd/srsx

run: build ## a cluster on this machine, with test clips and failures to try
	exec bin/srsx demo

# Many tests wait for sockets and timers, so more packages run at once than there are cores, and test/e2e starts first.
# It builds the binary, so the packages of that are compiled before, and not twice. make lint runs vet.
test: ## the tests that need only Go; on two cores 8 to 11 minutes at first, then 3 to 4
	GOGC=200 go list -export ./cmd/srsx >/dev/null
	GOGC=200 go test -vet=off -p 6 ./test/e2e ./...
	@echo "make test-all adds linters, the race detector, slow tests, Redis, real origins, decoders and a browser. It needs Debian, root and Node.js 26."

lint: $(GOLANGCI) ## golangci-lint and the style rules of test/arch for Go; ESLint and a type check for JavaScript
	test/tools/check.sh lint
	go test ./test/arch -run 'SideEffects|Nolint'

test-all: deps ## the other checks for each change, as root on Debian; 25 to 40 minutes, or ONLY=PART
	test/tools/check.sh $(ONLY)

gate: ## all that decides a release, in 100 minutes at most; FROM=PART resumes it, and ONLY=PART runs one part
	FROM='$(FROM)' test/tools/gate.sh $(ONLY)

explore: deps ## look for new faults with new seeds; FOR=1h, SEED=N, ONLY=PART
	FOR='$(FOR)' SEED='$(SEED)' test/tools/explore.sh $(ONLY)

bench: ## measure, and write the figures of performance.md, scale.md and the README; 20 minutes on an idle machine
	mkdir -p test/artifacts
	set -o pipefail; go test -tags full -run '^$$' -benchtime 1x -timeout 2h ./test/bench -bench Figures -publish | tee test/artifacts/figures.txt

deps: $(GOLANGCI) ## install the real parts: origins, encoders, players, browser
	test/tools/install.sh

# An up-to-date binary is not built again: it may have its own VERSION, and sudo often hides Go.
install: bin/srsx ## install under PREFIX (/usr/local); packagers also set DESTDIR
	docs/deploy/package/install.sh

release: $(CYCLONEDX) $(NFPM) ## packages, archives, checksums and bills of materials, into dist/; PLATFORMS=linux/amd64 for some
	.ci/release $(VERSION) $(PLATFORMS)

clean: ## remove what was built
	rm -rf bin dist .tools test/artifacts

bin/srsx: go.mod $(shell find cluster cmd fsm lb proxy -name testdata -prune -o -type f -print)
	$(MAKE) build

$(GOLANGCI):
	$(GO_INSTALL) github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_V)

$(CYCLONEDX):
	$(GO_INSTALL) github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@$(CYCLONEDX_V)

$(NFPM):
	$(GO_INSTALL) github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_V)
