# Everything runs in .venv if there is one, else with what is on the PATH.
BIN ?= $(if $(wildcard .venv/bin/python),.venv/bin/,)

# The tests of what README.md, the manual and --help show. They run against the installed wheel.
MANUAL_TESTS = tests/manual tests/test_readme.py tests/cli/test_examples.py \
               tests/agents/recipes/test_recipes.py tests/collecting/test_real_sdk.py
WITHOUT_MANUAL = $(addprefix --deselect ,$(MANUAL_TESTS))
ONLY_TRIALS = --thorough -m 'trials and not (browser or server or download)'

# The README's examples, and the tests that touch the system: child processes, signals, files,
# encodings, sockets and the plugin. The first list is the short part that CI runs under Wine.
WINDOWS_SHORT = tests/test_readme.py tests/virtual_runtime/threads/test_child_processes.py
WINDOWS_TESTS = tests/test_readme.py tests/test_installation.py tests/cli tests/collecting tests/core tests/output \
                tests/experiments/harness/run_cache tests/experiments/harness/executors tests/formats/test_pipes.py \
                tests/formats/test_sources.py tests/recording/storage tests/sleep_audit tests/testing/plugin \
                tests/virtual_runtime
# Wine makes files and processes slow, and on Windows a test that times out ends the whole run.
WINDOWS_PYTEST = .ci/windows -m pytest -q -m 'not special' --timeout 360

# What `make check-service NAME=...` and its siblings run: the new part's own tests and doctests, and
# the tests that try every part of its kind. Of costly grids, they run only the new part's cases.
PART = $(or $(NAME),$(error pass the name of the new module, as in: make $@ NAME=hedge))
PART_PYTEST = $(BIN)pytest -q --tb=short --thorough -k '$(PART) or not grid' \
              $(wildcard foundation_lab/$(1)/$(PART).py foundation_lab/$(1)/*/$(PART).py) \
              $(wildcard tests/$(1)/test_$(PART).py tests/$(1)/*/test_$(PART).py) \
              tests/test_docs.py tests/test_public_names.py
SIMULATED_PART_TESTS = tests/test_argument_forms.py tests/test_event_coverage.py tests/telemetry/test_taxonomy.py \
                       tests/time_units/test_comparisons_of_times.py tests/scenario/test_lengths_of_time.py \
                       tests/scenario/test_model.py tests/scenario/random_scenarios \
                       tests/test_oracles.py::test_usual_systems_have_every_service_and_protocol

ACTIONLINT = $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/foundation_lab/actionlint

.DEFAULT_GOAL := help
.PHONY: help setup core run check static format format-check lint kernel-access types pyright contracts sleeps test \
        test-special test-manual test-light test-downloads test-newer test-internals test-windows test-windows-short workflows \
        release-check test-trials floors-all search verdicts coverage floors latest bench docs manual outputs approve gallery \
        check-service check-analysis check-protocol notebooks notebook-pages schema constraints clean

help:  ## list the targets
	@awk -F ':.*## ' '/^[a-z%-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

setup:  ## make .venv with everything that the checks need
	python3 -m venv .venv
	.venv/bin/pip install -c constraints.txt -e '.[dev]'

core:  ## compile foundation_lab/_core again, after its C files have changed
	$(BIN)uv pip install --quiet --python $(BIN)python --no-deps --reinstall -e .
	@$(BIN)foundation-lab --version

run:  ## run the first scenario
	$(BIN)foundation-lab run scenarios/first_run.yaml

check: static test  ## the static checks and the default tests

release-check:  ## the release jobs; repeat it to resume
	.ci/release

check-service: schema manual  ## the tests that concern a new service: make check-service NAME=hedge
	$(call PART_PYTEST,services) $(SIMULATED_PART_TESTS) tests/services/roles tests/investigation/test_every_service.py \
	    tests/scenario/test_build.py tests/scenario/sections/services/test_services.py tests/time_units/test_units_of_time.py tests/test_oracles.py \
	    tests/test_laws_at_events.py::test_invariants_hold_at_every_event_of_a_family \
	    tests/core/test_no_garbage.py tests/services/test_policy.py tests/recording/work/test_service_calls.py \
	    tests/test_project.py::test_every_service_error_is_exported_at_the_top_level

check-analysis: manual  ## the same for an analysis: make check-analysis NAME=percentiles
	$(BIN)pytest -q --tb=short -m 'not special' $(wildcard foundation_lab/analytics/analyses/$(PART)*) \
	    $(wildcard tests/analytics/analyses/$(PART) tests/analytics/analyses/test_$(PART).py) tests/test_docs.py tests/test_public_names.py \
	    tests/analytics/toolkit/test_new_analysis.py::test_analyses_import_from_the_toolkit_and_not_from_its_modules \
	    tests/lab/test_result_protocol.py::test_every_type_that_lab_exports_or_returns_is_tested_here

check-protocol: schema manual  ## the same for a protocol: make check-protocol NAME=auction
	$(call PART_PYTEST,agents) $(SIMULATED_PART_TESTS) tests/reporting/findings/test_failed_sessions.py

static: format-check lint kernel-access types pyright contracts sleeps  ## the checks that run no code

format:  ## lay the code out, and fix what lint can fix
	$(BIN)ruff format
	$(BIN)ruff check --fix

format-check:
	$(BIN)ruff format --check

lint:  ## ruff, with nearly all rules
	$(BIN)ruff check

kernel-access:  ## only the kernel and its listed hot paths use its private attributes
	$(BIN)python -m tests.kernel_access

types:  ## mypy --strict over the package
	$(BIN)mypy

pyright:  ## Pyright over the examples of README.md and the manual, as an editor sees them; needs Node.js
	$(BIN)python -m tests.manual.editors

contracts:  ## the architecture: who may import whom
	$(BIN)lint-imports --no-logo

sleeps:  ## no test sleeps: the auditor finds none
	$(BIN)foundation-lab audit-sleeps tests --max 0

workflows:  ## check the workflows in .github with actionlint, which micromamba installs
	@test -x $(ACTIONLINT)/bin/actionlint || \
	    micromamba create --quiet --yes --prefix $(ACTIONLINT) --override-channels --channel conda-forge actionlint
	$(ACTIONLINT)/bin/actionlint .github/workflows/*.yml

test:  ## the tests, without those that need a browser, a server, a download or many trials
	$(BIN)pytest -n auto

suite-%:  ## one suite of tests/suites.py: make suite-analysis
	$(BIN)pytest -q -n auto --suite $*

test-special:  ## the tests that need a browser or a server, and all cases of the notebooks, releases and theory
	$(BIN)pytest -q -n auto --thorough -m '(browser or server) and not download' $(WITHOUT_MANUAL)
	$(BIN)pytest -q -n auto $(ONLY_TRIALS) tests/notebooks tests/released tests/theory

test-trials:  ## the tests with many more seeds or cases
	$(BIN)pytest -q -n auto $(ONLY_TRIALS) $(WITHOUT_MANUAL)

test-manual:  ## the examples and commands of README.md, the manual and --help, from the installed wheel
	CI=true .ci/manual $(BIN)python -n auto --thorough $(MANUAL_TESTS)

test-light:  ## the light installation: its size, and the plugin in it
	.ci/light $(BIN)python

test-downloads:  ## the tests that download public packages
	CI=true $(BIN)pytest -q -n auto --thorough -m download $(WITHOUT_MANUAL) $$(grep -rl --include='test_*.py' mark.download tests)

test-newer:  ## the interpreter-dependent tests and notebooks, on Python 3.14
	.ci/pythons runtime 3.14

test-internals:  ## the tests of virtual time and of the compiled core on the newest Python
	.ci/pythons internals 3.15

test-windows:  ## the README's examples and the tests that touch the system, on Windows Python under Wine
	$(WINDOWS_PYTEST) --all-are-grids $(WINDOWS_TESTS)

test-windows-short:  ## a short part of them; it is skipped, with a warning, if Wine cannot be set up
	if .ci/windows --version; then $(WINDOWS_PYTEST) $(WINDOWS_SHORT); else echo 'NO TEST RAN UNDER WINE' >&2; fi

search:  ## search the services and the virtual runtime for races
	$(BIN)pytest -q -n auto --thorough --lab-search=200 tests/races

# The false-alarm test is left to CI: repeated for each block of systems, it could fail by chance.
verdicts:  ## hold the verdicts on random systems against an oracle; RANDOM_SYSTEMS=0:1000 by default
	RANDOM_SYSTEMS=$(or $(RANDOM_SYSTEMS),0:1000) $(BIN)pytest -q -n auto --thorough --tb=short tests/verdicts tests/reporting/random_systems \
	    -k 'not test_another_seed_is_seldom_taken_for_a_regression'

coverage:  ## all default tests and trials on Python 3.14, in pure Python, with the gate on coverage
	.ci/pythons all 3.14 $(WITHOUT_MANUAL)

floors:  ## the installed package with the oldest Python and the lowest versions that are allowed
	.ci/installed lowest-direct 3.11 short

floors-all:  ## the same, including the tests of analyses, recordings and reports
	.ci/installed lowest-direct 3.11

latest:  ## the same with the newest versions, without constraints.txt, on the newest Python or on PYTHON=3.13
	.ci/installed highest $(or $(PYTHON),3.15)

# An installed package has its bytecode, so the benchmarked commands must be allowed to cache theirs.
bench: core  ## the benchmarks: writes benchmarks/results.md
	$(BIN)uv pip install --quiet --python $(BIN)python --no-deps --target build/peers looptime==0.9
	PYTHONDONTWRITEBYTECODE= $(BIN)python benchmarks/report.py

docs:  ## build the manual as a site; warnings are errors
	$(BIN)python -m docs.site
	@echo 'To read it: python3 -m http.server --bind 127.0.0.1 --directory build/docs/site'

manual:  ## update the examples, keys and events in docs/ from the source code
	$(BIN)python -m docs.site.generated

outputs:  ## update the outputs and pictures of README.md, the recipes and the plot gallery, or of PAGES=...
	$(BIN)python -m tests.manual.outputs $(PAGES)

approve:  ## rewrite the approved outputs in tests/approved; review the diff
	APPROVE=1 $(BIN)pytest -q tests/approved

gallery:  ## draw the figures of the manual in docs/gallery
	$(BIN)python docs/gallery/draw.py

notebooks:  ## run every notebook from top to bottom
	$(BIN)pytest -q -n auto --thorough tests/notebooks

notebook-pages:  ## write the notebooks with their outputs to notebooks/with_outputs
	$(BIN)python docs/notebook_pages.py

schema:  ## write the JSON Schema of scenario files, for editors
	$(BIN)foundation-lab schema > scenarios/scenario.schema.json

constraints:  ## resolve constraints.txt again
	$(BIN)uv pip compile pyproject.toml --quiet --all-extras --universal --python-version 3.11 \
	    --no-header --no-annotate --no-emit-index-url --no-emit-find-links --upgrade \
	    --output-file constraints.txt

clean:  ## remove what the tools leave behind
	rm -rf .coverage .coverage.* htmlcov build dist runs \
	    .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
	find foundation_lab tests -name __pycache__ -type d -prune -exec rm -rf {} +
