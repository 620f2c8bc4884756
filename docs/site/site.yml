# The settings of Zensical. __main__.py adds the pages of notebooks, keys, events and Python names.
site_name: foundation_lab
docs_dir: pages
extra_css: [site/site.css]
extra: {generator: false}
nav:
  - Start:
      - index.md
      - manual.md
      - evidence.md
      - concepts.md
  - Guide:
      - guide/install.md
      - guide/model.md
      - guide/explore.md
      - guide/replay.md
      - guide/test.md
      - guide/report.md
  - Recipes:
      - Model more:
          - guide/services.md
          - guide/agents.md
          - guide/custom.md
      - Look deeper:
          - guide/latency.md
          - guide/dataframes.md
      - Decide:
          - guide/experiments.md
          - guide/slos.md
          - guide/alerts.md
      - Find bugs:
          - guide/assertions.md
          - guide/faults.md
          - guide/protocols.md
          - guide/races.md
      - Use existing code:
          - guide/simpy.md
          - guide/application.md
  - Reference:
      - components.md
      - scenarios.md
      - metrics.md
      - verdicts.md
      - journeys.md
      - gallery.md
      - warnings.md
      - pytest.md
      - virtual_time.md
      - alerting.md
      - inputs.md
      - files.md
      - runtime.md
      - platforms.md
      - reference/commands.md
  - Add-ons:
      - incidents.md
      - forecasts.md
      - collecting.md
      - agent_frameworks.md
  - API reference:
      - Overview: api.md
  - Project:
      - project/CHANGELOG.md
      - project/benchmarks/results.md
      - project/notebooks/data/README.md
      - project/ARCHITECTURE.md
      - internals.md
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
