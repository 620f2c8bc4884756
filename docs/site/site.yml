# The settings of Zensical. __main__.py adds the pages of notebooks, services, keys, events and Python names.
site_name: foundation_lab
docs_dir: pages
extra_css: [site/site.css]
extra: {generator: false}
nav:
  - Start:
      - index.md
      - start/installation.md
      - manual.md
      - evidence.md
      - glossary.md
  - Questions:
      - start/explore.md
      - start/declare.md
      - start/one_change.md
      - start/test_without_sleep.md
      - start/own_application.md
      - instrumenting_libraries.md
      - start/find_a_race.md
      - start/report.md
      - start/simpy_clinic.md
  - Analysis:
      - analytics.md
      - analyses/metrics.md
      - analyses/run_tables.md
      - analyses/series.md
      - analyses/percentiles.md
      - analyses/journeys.md
      - analyses/trends.md
      - analyses/correlations.md
      - analyses/anomalies.md
      - analyses/seeds.md
      - analyses/failed_request.md
      - analyses/rows.md
      - analyses/frames.md
      - analyses/clock_times.md
      - analyses/sliders.md
      - plots.md
      - views.md
  - Models:
      - scenarios.md
      - model_functions.md
      - threads.md
      - systems.md
      - workloads.md
      - faults.md
      - simpy.md
      - own_component.md
  - Agents:
      - agents.md
      - own_protocol.md
  - Experiments:
      - gallery.md
      - experiments.md
      - studies.md
      - cluster.md
  - Alerts:
      - alerting.md
      - metrics.md
      - promql.md
      - notifications.md
  - Tests:
      - testing/README.md
      - testing/pytest.md
      - testing/assertions.md
      - testing/waits.md
      - testing/properties.md
      - testing/virtual_time.md
      - testing/asyncio.md
      - testing/hosts.md
      - testing/sleeps.md
      - objectives.md
      - gates.md
  - Add-ons:
      - start/what_broke.md
      - start/slower_endpoint.md
      - start/replicas.md
      - start/alert_rule.md
      - start/running_application.md
      - analyses/investigate.md
      - telemetry_files.md
      - large_files.md
      - servers.md
      - learning.md
      - replay.md
      - agent_frameworks.md
  - API reference:
      - Overview: api.md
      - older_analyses.md
  - CLI and formats:
      - reference/commands.md
      - tables.md
      - output.md
      - speed.md
  - Project:
      - project/CHANGELOG.md
      - project/benchmarks/results.md
      - project/notebooks/data/README.md
      - project/ARCHITECTURE.md
      - project/CONTRIBUTING.md
      - extending.md
theme:
  font: false  # nothing is loaded from other sites
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.tabs, search.highlight]
  palette:
    - media: "(prefers-color-scheme)"
      toggle: {icon: lucide/sun-moon, name: Switch to light mode}
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: lucide/sun, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: lucide/moon, name: Follow the system}
markdown_extensions:
  - admonition
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}
plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          options:
            docstring_options:
              returns_multiple_items: false
              returns_named_value: true  # if false, any text before a colon is taken for a type
              warn_missing_types: false
              warn_unknown_params: false
            docstring_section_style: list
            heading_level: 1
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_overloads: false
            show_root_full_path: false
            show_root_heading: true
            show_source: false
