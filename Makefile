# Users need `make demo` and `make test`. The other targets are for developers.
SHELL := /bin/bash
export PATH := $(CURDIR)/.tools/go/bin:$(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/bin:$(PATH)

.PHONY: help build console manual demo compile test quick race lint generate clients bench guest guest-debian nightly install uninstall release clean

help:
	@echo "make demo      install what is needed, build bin/hive, form a cluster of three and use it"
	@echo "make test      install what is needed and run every test"
	@echo "make compile   compile everything as the tests need it"
	@echo "make quick     check what differs from the branch main, in a minute or two; BASE=... names another branch"
	@echo "make build     write bin/hive, with the web console if Node.js is there or it is built already"
	@echo "make console   build the web console into console/dist"
	@echo "make race      every Go test under the race detector"
	@echo "make lint      formatting, vet, staticcheck, import rules, generated code, known vulnerabilities"
	@echo "make generate  write the generated code and pages again"
	@echo "make clients   S3 as rclone, restic, s3cmd, s3fs, duplicity, boto3 and the aws CLI use it; instances, volumes, Auto Scaling, load balancers and more as Terraform does; images as Packer makes them"
	@echo "make bench     the tables of docs/benchmarks.md, measured here; some of them need root"
	@echo "make guest     the tiny image that tests and the demo boot; prints its path (kept in .tools/guest)"
	@echo "make guest-debian  the same with systemd, cloud-init and sshd; takes minutes, and root"
	@echo "make nightly   long fuzzing, a system with cloud-init as a guest, installations, packages, ten nodes with upgrades; takes hours"
	@echo "make install   program, man pages, completions and systemd unit below PREFIX (/usr/local); uninstall removes them"
	@echo "make release   archives, .deb and .rpm for amd64 and arm64, with their checksums, in bin/release"
	@echo "make clean     remove what building made"

FLAGS := -buildvcs=false -trimpath -ldflags='-s -w'

PROGRAM ?= bin/hive

build:
	@console/build.sh --if-possible
	CGO_ENABLED=0 packaging/go.sh build $(FLAGS) -o $(PROGRAM) ./cmd/hive

console:
	@console/build.sh

# The man pages and completions come from the program's commands. This machine runs it, whatever machine the release is for.
manual:
	@GOOS= GOARCH= CGO_ENABLED=0 go run $(FLAGS) -tags=manual ./cmd/hive manual '$(SHARE)'

demo:
	@test/scripts/install.sh demo
	@$(MAKE) --no-print-directory build
	@test/demo.sh

test:
	@test/scripts/install.sh test
	@console/build.sh
	@go run -buildvcs=false ./test/run

# What the tests need is compiled here, so a mistake shows before the first test runs.
compile:
	@test/scripts/install.sh test
	@console/build.sh
	@go run -buildvcs=false ./test/run -compile

quick: BASE ?= main
quick:
	@test/scripts/toolchain.sh
	@go run -buildvcs=false ./test/run -quick -base=$(BASE)

race:
	@test/scripts/install.sh test
	@go run -buildvcs=false ./test/run -race

lint:
	@test/scripts/install.sh lint
	@test/scripts/lint.sh

generate:
	go run -buildvcs=false ./fsm/gen
	go run -buildvcs=false ./awsd/gen
	go run -buildvcs=false ./test/apidoc

clients:
	@test/scripts/install.sh test
	@test/scripts/install.sh clients
	go test -buildvcs=false -count=1 -tags=clients -timeout=30m -run='^TestThreeNodes$$/^S3By|^TestS3ByMoreClients$$|^TestTerraform|^TestPacker' -v ./test

bench:
	@test/scripts/install.sh bench
	@$(MAKE) --no-print-directory build
	go run -buildvcs=false ./test/bench
	go test -buildvcs=false ./ebs -run '^$$' -bench 'OneGiBOfLog|BusyVolume|IdleVolumes' -benchtime 1x
	go test -buildvcs=false ./net/vpc ./net/dataplane ./test/sim -run '^$$' -bench .

guest:
	@test/scripts/install.sh guest
	@go run -buildvcs=false ./test/guest/mkguest tiny

guest-debian:
	@test/scripts/install.sh guest-debian
	@go run -buildvcs=false ./test/guest/mkguest debian

nightly:
	@test/scripts/install.sh test
	@test/scripts/install.sh guest-debian
	go run -buildvcs=false ./test/run -only=fuzz -fuzzruns=200000
	go test -count=1 -tags=nightly -timeout=5h -run='^(TestADatabaseLosesNothingInAHundredLosses|TestGuestsShareAVolumeThroughFaults|TestACloudInitGuest|TestAnARMGuestHasAWholeLife|TestAGuestKeepsItsTPMAndItsSecureBoot|TestDevicesGoToGuestsOfAnEmulatedHost|TestThePackageRunsANodeUnderSystemd|TestMachinesWithThePackageFormAClusterAndReboot|TestAnInstalledProgramDoesItsJobElsewhere|TestTheRPMForARMServesObjects|TestTenNodesThroughTheirYears)$$' -v ./test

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
