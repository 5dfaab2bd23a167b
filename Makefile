# Users need `make demo` and `make test`. The other targets are for developers.
SHELL := /bin/bash
export PATH := $(CURDIR)/.tools/go/bin:$(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/bin:$(PATH)

# Every target compiles with the same settings, so that the program, the lint and the tests share each compiled package. Nothing here
# has debugging information. The SDK's services are most of the code and almost none of the program: without inlining they compile
# in half the time. NATS, BGP and netlink are not on the path of objects, blocks or packets: without inlining they take 1.5 MB less.
NOT_INLINED := aws/aws-sdk-go-v2/service nats-io osrg vishvananda
export CGO_ENABLED := 0
export GOFLAGS += -buildvcs=false -trimpath -gcflags=all=-dwarf=false $(NOT_INLINED:%='-gcflags=github.com/%/...=-dwarf=false -l')
# With 12 GiB of memory or more, the compiler and the linters collect their garbage less often, which saves a quarter of their time.
ROOMY := $(shell awk '/^MemTotal:/ && $$2 >= 12e6 { print "GOGC=400 GOMEMLIMIT=5GiB" }' /proc/meminfo 2>/dev/null)

.PHONY: help build console manual demo compile test quick race lint generate matrix clients bench guest guest-debian ordeal nightly install uninstall release clean

help:
	@echo "make demo      install what is needed, build bin/hive, form a cluster of three and use it"
	@echo "make test      install what is needed and run every test"
	@echo "make compile   compile everything as the tests need it"
	@echo "make quick     check what differs from the branch main, in a minute or two; BASE=... names another branch"
	@echo "make build     write bin/hive, with the web console if Node.js is there or it is built already"
	@echo "make console   build the web console into node/console/dist"
	@echo "make race      every Go test under the race detector"
	@echo "make lint      formatting, vet, staticcheck, import rules, generated code, known vulnerabilities"
	@echo "make generate  write the generated code and pages again"
	@echo "make matrix    every operation through boto3, the JavaScript SDK and the Go SDK; needs micromamba and root"
	@echo "make clients   S3 as rclone, restic, s3cmd, s3fs, duplicity, boto3 and the aws CLI use it; instances, volumes, Auto Scaling, load balancers and more as Terraform does; images as Packer makes them"
	@echo "make bench     the tables of docs/benchmarks.md, measured here; some of them need root"
	@echo "make guest     the tiny image that tests and the demo boot; prints its path (kept in .tools/guest)"
	@echo "make guest-debian  the same with systemd, cloud-init and sshd; takes minutes, and root"
	@echo "make ordeal    two events at once, such as a recovery and a key rotation; SEEDS=... selects pairs; needs root"
	@echo "make nightly   long fuzzing, a system with cloud-init as a guest, installations, packages, ten nodes with upgrades; takes hours"
	@echo "make install   program, man pages, completions and systemd unit below PREFIX (/usr/local); uninstall removes them"
	@echo "make release   archives, .deb and .rpm for amd64 and arm64, with their checksums, in bin/release"
	@echo "make clean     remove what building made"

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

test:
	@test/scripts/install.sh test
	@node/console/build.sh
	@go run ./test/run

# What the tests need is compiled here, so a mistake shows before the first test runs.
compile:
	@test/scripts/install.sh test
	@node/console/build.sh
	@$(ROOMY) go run ./test/run -compile

quick: BASE ?= main
quick:
	@test/scripts/toolchain.sh
	@go run ./test/run -quick -base=$(BASE)

race:
	@test/scripts/install.sh test
	@go run ./test/run -race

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

clients:
	@test/scripts/install.sh test
	@test/scripts/install.sh clients
	go test -count=1 -tags=system,clients -timeout=30m -run='^TestThreeNodes$$/^S3By|^TestS3ByMoreClients$$|^TestTerraform|^TestPacker' -v ./test

bench:
	@test/scripts/install.sh bench
	@$(MAKE) --no-print-directory build
	go run ./test/bench
	go test ./ebs -run '^$$' -bench 'OneGiBOfLog|BusyVolume|IdleVolumes' -benchtime 1x
	go test ./net/vpc ./net/dataplane ./test/sim -run '^$$' -bench .

guest:
	@test/scripts/install.sh guest
	@go run ./test/guest/mkguest tiny

guest-debian:
	@test/scripts/install.sh guest-debian
	@go run ./test/guest/mkguest debian

ordeal: SEEDS ?= $(shell seq 45)
ordeal:
	@test/scripts/install.sh test
	go build $(FLAGS) -tags=faults -o bin/hive-faults ./cmd/hive
	go build $(FLAGS) -o bin/ordeal ./test/ordeal
	@failed=; for seed in $(SEEDS); do bin/ordeal -combine -bin bin/hive-faults -from '$(FROM)' -seed $$seed || failed+=" $$seed"; done; \
		[ -z "$$failed" ] || { echo "failed seeds:$$failed"; exit 1; }

nightly:
	@test/scripts/install.sh test
	@test/scripts/install.sh guest-debian
	go run ./test/run -only=fuzz -fuzzruns=200000
	go test -count=1 -tags=system,nightly -run='^(TestTargetsSeeTheLoadBalancerUnlessTheClientsAddressIsPreserved|TestAClientOfAStickyGroupKeepsItsTarget|TestTheNameOfALoadBalancerLeadsToTheClientsZoneIfItsPolicySaysSo|TestBothEndsLearnThatAConnectionHasEnded)$$' -v ./net/dataplane
	go test -count=1 -tags=system,nightly -run='^TestColdObjectsComeBackFromABackup$$' ./node
	go test -count=1 -tags=system,nightly -timeout=5h -run='^(TestADatabaseLosesNothingInAHundredLosses|TestGuestsShareAVolumeThroughFaults|TestGuestsOutliveTheControlPlane|TestAGuestOfTwoVotersIsNeverFenced|TestACloudInitGuest|TestAnARMGuestHasAWholeLife|TestAGuestKeepsItsTPMAndItsSecureBoot|TestDevicesGoToGuestsOfAnEmulatedHost|TestThePackageRunsANodeUnderSystemd|TestMachinesWithThePackageFormAClusterAndReboot|TestAnInstalledProgramDoesItsJobElsewhere|TestTheRPMForARMServesObjects|TestTenNodesThroughTheirYears)$$' -v ./test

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
