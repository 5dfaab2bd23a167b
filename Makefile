# Users need `make demo` and `make test`. The other targets are for developers.
SHELL := /bin/bash
export PATH := $(CURDIR)/.tools/go/bin:$(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/bin:$(PATH)

# Every target compiles with the same settings, so that the binary, the lint and the tests share the build cache.
export CGO_ENABLED := 0
# The binary has no debug data anyway. The SDK's clients are most of the code, and compile twice as fast without inlining.
export GOFLAGS += -buildvcs=false -trimpath -gcflags=all=-dwarf=false \
	'-gcflags=github.com/aws/aws-sdk-go-v2/service/...=-dwarf=false -l'

.PHONY: help build console manual demo dev compile test test-all test-slice test-cpu quick upgrade fuzz lint generate matrix example clients bench guest guest-debian ordeal nightly install uninstall release clean

help:
	@echo "make demo         install dependencies, build bin/hive, start a three-node cluster and use it"
	@echo "make test         install dependencies, run the unit tests and one pass over the whole product"
	@echo "make test-all     run every test, which takes hours; GROUP=..., RUN=..., RESUME=1, LIST=1, RACE=1"
	@echo "make test-slice   run ten minutes of the long tests, chosen by HEAD or by COMMIT=..."
	@echo "make test-cpu     measure the CPU time of each test in PACKAGES=..."
	@echo "make quick        test what differs from the branch main, or from BASE=..."
	@echo "make build        build bin/hive, with the web console if Node.js is installed"
	@echo "make dev          run a development cluster, and rebuild and restart it on each change"
	@echo "make console      build the web console"
	@echo "make compile      compile the tests of make test, or of GROUP=..., without running them"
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
	@node/console/build.sh --if-possible
	@test/scripts/compile.sh Hive ./cmd/hive
	@test/scripts/progress.sh 'Linking $(PROGRAM)' go build $(FLAGS) -o $(PROGRAM) ./cmd/hive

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

# RUNNER runs groups of tests, and installs what they need.
RUNNER = test/scripts/install.sh $(if $(RACE),race,go) && test/scripts/compile.sh 'the test runner' ./test/run && \
	go run ./test/run -run='$(value RUN)' $(if $(RACE),-race) $(if $(RESUME),-resume) $(if $(LIST),-list)

# The console comes first, because the packages that embed it would otherwise be compiled twice.
test:
	@test/scripts/install.sh test
	@$(RUNNER) test

compile:
	@test/scripts/install.sh test
	@$(RUNNER) -compile $(or $(GROUP),test)

test-all:
	@$(RUNNER) $(or $(GROUP),all)

test-slice:
	@$(RUNNER) -slice=$(or $(COMMIT),$(shell git rev-parse HEAD)) $(if $(WITHIN),-within=$(WITHIN)) long

test-cpu:
	@$(RUNNER) -cpu $(or $(PACKAGES),./...)

quick:
	@$(RUNNER) -quick=$(or $(BASE),main)

matrix upgrade example clients fuzz:
	@$(RUNNER) $@

ordeal:
	@$(RUNNER) $(if $(SEEDS),-run='/^($(subst $() ,|,$(strip $(SEEDS))))$$') ordeal

nightly:
	@$(RUNNER) long

lint:
	@test/scripts/install.sh lint
	@test/scripts/lint.sh $(ONLY)

generate:
	go run ./fsm/gen
	go run ./awsd/gen
	go run ./test/apidoc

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
