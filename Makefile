# Targets for building and checking Quorate. CI runs the same ones (.ci/run).
SHELL := /bin/bash
TOOL  := go tool -modfile=.ci/tools/go.mod
GOBIN := $(shell go env GOROOT)/bin

# All targets compile in the same way, so that they share the build cache. Only the race detector needs another way.
export CGO_ENABLED := 0
export GOFLAGS := $(shell go env GOFLAGS) -trimpath

ROUNDS ?= 20
KILLS  ?= 200
SEED   ?=
FAULTS ?=
SECURE ?=
BROKERS ?=
COUNT  ?= 7
STATES ?= 20000000
TIME   ?= 60s
FUZZ   ?=
WORLDS ?=
BUG    ?=
RUN    ?= .

.DEFAULT_GOAL := help
.PHONY: help build test-short test-unit test-process test-clients test-outside test-kafka screenshots test lint proto proto-check compat upgrade rewrite bench acceptance chaos sim sim-bugs sim-example patterns model counts fuzz clean

help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build bin/quorate, statically linked
	go build -o bin/quorate ./cmd/quorate

test: ## run all tests; PACKAGES='./fsm/...' selects some
	@.ci/test all

test-short: ## run the quick tests, without processes and the race detector
	@.ci/test short

test-unit: ## run the tests that start no process, with the race detector
	@.ci/test unit

test-process: ## run the tests that start processes, without the race detector
	@.ci/test process

test-clients: ## run client libraries against a cluster; KAFKA=HOST:PORT,... selects another one
	@.ci/test clients

test-outside: ## run the tests of the public API from another module
	@.ci/test outside

test-kafka: ## run Apache Kafka's brokers and tools with Quorate; needs Maven and a JDK; RUN= selects tests by name
	QUORATE_TEST_KAFKA=1 go test -count=1 -v -parallel 1 -timeout 60m -run '$(RUN)' ./test/kafka

screenshots: ## write docs/console-*.png; needs Chromium, and TMPDIR on a disk that is not almost full
	cd test/clients && SCREENSHOTS=1 go test -count 1 -timeout 5m -run TestConsole .

lint: ## run gofmt, go vet, staticcheck and buf lint
	@out=$$($(GOBIN)/gofmt -l . ); if [ -n "$$out" ]; then echo "gofmt would change:"; echo "$$out"; exit 1; fi
	go vet ./...
	go vet -tags simulation ./test/simulation
	cd test/clients && go vet ./...
	cd test/outside && go vet ./...
	cd examples/kv && go vet ./...
	cd examples/kv && go tool -modfile=../../.ci/tools/go.mod staticcheck ./...
	$(TOOL) staticcheck ./...
	$(TOOL) buf lint

proto: ## generate the Go code of the .proto files
	$(TOOL) buf generate --template proto/buf.gen.yaml

proto-check: ## check that the generated code is current and that no .proto change breaks older releases
	@.ci/proto-check

compat: ## check that programs and scripts for earlier releases keep working
	@.ci/compat

upgrade: ## upgrade a cluster of the previous release under load and faults, and roll it back; needs the Git history
	@.ci/compat upgrade

rewrite: ## write the current results into the golden files; review them like code
	go test $$(grep -rl --include='*_test.go' -e 'datadriven\.' -e 'golden\.' . | xargs -n1 dirname | sort -u) ./test/layering -rewrite
	go -C .ci/tools test -count 1 ./compat -run TestExportedAPI -rewrite

bench: ## run the benchmarks; prints medians of COUNT=7 runs
	@.ci/bench $(COUNT)

acceptance: ## run the failover tests and check their time limits; needs an idle machine
	QUORATE_ACCEPTANCE=1 go test -count=1 -v -timeout 30m -run 'TestKillPartitionLeader|TestActiveController|TestPausedFollower|TestAllNodesDie|TestMovesSurvive|TestWipedLeader|TestFollowerShrink' -p 1 ./cmd/quorate ./test/cluster

chaos: ## inject random faults into real clusters: ROUNDS=20 KILLS=200 SEED= FAULTS='kill cut' SECURE=1 BROKERS=kafka
	@.ci/chaos '$(ROUNDS)' '$(KILLS)' '$(SEED)' '$(FAULTS)' '$(SECURE)' '$(BROKERS)'

sim: ## simulate clusters in virtual time with random faults: ROUNDS=1000 SEED=
	@.ci/sim '$(if $(filter file,$(origin ROUNDS)),1000,$(ROUNDS))' '$(SEED)'

sim-bugs: ## plant known bugs and measure how many rounds the simulation needs to find them; BUG= selects by name
	@BUGS='$(BUG)' .ci/sim 0

sim-example: ## run the key-value store of examples/kv under faults in virtual time: ROUNDS=200 SEED=
	KV_ROUNDS='$(if $(filter file,$(origin ROUNDS)),200,$(ROUNDS))' KV_SEED='$(SEED)' go test -C examples/kv -run TestFaults -v -count 1 -timeout 2h

patterns: ## damage 4 segments on 3 replicas in all 4,096 ways, and check each result
	PATTERNS=all go test ./cmd/quorate -run TestPatternsOfDamage -v -count 1 -timeout 30m

model: ## search small simulated clusters for broken guarantees, about 10 minutes and 4 GB: STATES=20000000 WORLDS=
	MODEL_STATES='$(STATES)' MODEL_WORLDS='$(WORLDS)' go test ./test/model -run 'TestWorlds|TestPlantedBugs' -v -count 1 -timeout 4h

counts: ## print the numbers of transcripts, rules, fuzz targets and searched states
	@.ci/counts '$(if $(filter file,$(origin STATES)),300000,$(STATES))'

fuzz: ## run each fuzz target for TIME=60s; FUZZ= selects targets by name
	@.ci/fuzz '$(TIME)' '$(FUZZ)'

clean: ## remove bin/
	rm -rf bin
