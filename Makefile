# Users need `make demo` and `make test`. The other targets are for developers.
SHELL := /bin/bash
export PATH := $(CURDIR)/.tools/go/bin:$(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/bin:$(PATH)

# Every target compiles with the same settings, so that the binary, the lint and the tests share the build cache.
export CGO_ENABLED := 0
export GOFLAGS += -buildvcs=false -trimpath
# With 12 GiB of memory or more, the compiler and the linters collect their garbage less often, which saves a quarter of their time.
ROOMY := $(shell awk '/^MemTotal:/ && $$2 >= 12e6 { print "GOGC=400 GOMEMLIMIT=5GiB" }' /proc/meminfo 2>/dev/null)

.PHONY: help build console manual demo dev compile test quick upgrade fuzz lint generate matrix example clients bench guest guest-debian ordeal nightly install uninstall release clean

help:
	@echo "make demo         install dependencies, build bin/hive, start a three-node cluster and use it"
	@echo "make test         install dependencies and run the unit tests; as root also the system tests. RACE=units|all"
	@echo "make quick        test what differs from the branch main, or from BASE=..."
	@echo "make build        build bin/hive, with the web console if Node.js is installed"
	@echo "make dev          run a development cluster, and rebuild and restart it on each change"
	@echo "make console      build the web console"
	@echo "make compile      compile the tests without running them"
	@echo "make lint         check formatting, vet, staticcheck, import rules, generated code and known vulnerabilities"
	@echo "make generate     regenerate code and pages"
	@echo "make matrix       call every operation through boto3, the JavaScript SDK and the Go SDK"
	@echo "make example      apply docs/examples/web with OpenTofu, and get pages from its instances"
	@echo "make clients      test with s3fs, duplicity, Terraform and Packer; RUN=... selects tests"
	@echo "make upgrade      test a rolling upgrade from the last release"
	@echo "make ordeal       combine two events, such as a recovery and a key rotation; SEEDS=... selects pairs"
	@echo "make nightly      run the long tests, which take hours; RUN=... selects tests"
	@echo "make fuzz         give each fuzz target 200,000 new inputs"
	@echo "make bench        measure the tables of docs/benchmarks.md"
	@echo "make guest        build the tiny image that the tests and the demo boot, and print its path"
	@echo "make guest-debian build an image with systemd, cloud-init and sshd"
	@echo "make install      install the binary, man pages, completions and systemd unit below PREFIX (/usr/local)"
	@echo "make uninstall    remove them"
	@echo "make release      build archives, packages and container images for amd64 and arm64 in bin/release"
	@echo "make clean        remove bin"

FLAGS := -ldflags='-s -w'

PROGRAM ?= bin/hive

build:
	@$(ROOMY) node/console/build.sh --if-possible
	$(ROOMY) go build $(FLAGS) -o $(PROGRAM) ./cmd/hive

console:
	@node/console/build.sh

# The man pages and completions come from the program's commands. This machine runs it, whatever machine the release is for.
manual:
	@GOOS= GOARCH= go run $(FLAGS) ./cmd/hive manual '$(SHARE)'

demo:
	@test/scripts/install.sh demo
	@$(MAKE) --no-print-directory build
	@test/demo.sh

dev:
	@test/scripts/toolchain.sh
	@test/scripts/dev.sh

test:
	@test/scripts/install.sh test
	@node/console/build.sh
	@go run ./test/run -race=$(RACE)

# What the tests need is compiled here, so a mistake shows before the first test runs.
compile:
	@test/scripts/install.sh test
	@node/console/build.sh
	@$(ROOMY) go run ./test/run -compile -race=$(RACE)

quick: BASE ?= main
quick:
	@test/scripts/toolchain.sh
	@go run ./test/run -quick -base=$(BASE)

upgrade:
	@test/scripts/install.sh test
	@go run ./test/run -tag=upgrade

fuzz:
	@test/scripts/install.sh test
	@go run ./test/run -fuzzruns=200000

lint:
	@test/scripts/install.sh lint
	@$(ROOMY) test/scripts/lint.sh $(ONLY)

generate:
	go run ./fsm/gen
	go run ./awsd/gen
	go run ./test/apidoc

matrix:
	@test/scripts/install.sh matrix
	@test/scripts/matrix.sh
	@$(MAKE) --no-print-directory build PROGRAM=bin/hive
	go test -count=1 -tags=matrix -timeout=15m -run='$(value RUN)' ./test/matrix

example:
	@test/scripts/install.sh test
	@test/scripts/install.sh example
	@go run ./test/run -tag=clients -run='^TestTheWebExample$$'

clients:
	@test/scripts/install.sh test
	@test/scripts/install.sh example
	@test/scripts/install.sh clients
	@go run ./test/run -tag=clients -run='$(value RUN)'

bench:
	@test/scripts/install.sh bench
	@$(MAKE) --no-print-directory build
	go run ./test/bench
	go test ./ebs -run '^$$' -bench 'OneGiBOfLog|BusyVolume|IdleVolumes' -benchtime 1x
	go test -tags=system ./net/vpc ./net/dataplane ./test/sim -run '^$$' -bench .
	go test -tags=system ./net/proxy/process -run '^$$' -bench . -benchtime 4x

guest:
	@test/scripts/install.sh guest
	@go run ./test/guest/mkguest tiny

guest-debian:
	@test/scripts/install.sh guest-debian
	@go run ./test/guest/mkguest debian

ordeal: SEEDS ?= $(shell seq 45)
ordeal: FROM ?= $(shell test/scripts/release.sh last)
ordeal:
	@test/scripts/install.sh test
	go build $(FLAGS) -tags=faults -o bin/hive-faults ./cmd/hive
	go build $(FLAGS) -o bin/ordeal ./test/ordeal
	@failed=; for seed in $(SEEDS); do bin/ordeal -combine -bin bin/hive-faults -from '$(FROM)' -seed $$seed || failed+=" $$seed"; done; \
		[ -z "$$failed" ] || { echo "failed seeds:$$failed"; exit 1; }

nightly:
	@test/scripts/install.sh test
	@test/scripts/install.sh guest-debian
	@test/scripts/install.sh kubernetes
	@go run ./test/run -tag=nightly -run='$(value RUN)'
	@$(if $(value RUN),:,go run ./test/run -race=units -only='race detector')

PREFIX ?= /usr/local
DESTDIR ?=

install: build
	@packaging/tree.sh bin/tree bin/hive
	@./install.sh --tree bin/tree --prefix '$(PREFIX)' --destdir '$(DESTDIR)'

uninstall:
	@./install.sh --uninstall --prefix '$(PREFIX)' --destdir '$(DESTDIR)'

release:
	@packaging/release.sh bin/release

clean:
	rm -rf bin
