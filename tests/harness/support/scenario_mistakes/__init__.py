"""For each written scenario, the broken solutions that it must find.

The first mistake of a scenario breaks the rule in the scenario's name, and nothing else. If a scenario misses that
mistake, repair the scenario instead of choosing a cruder mistake.
"""

from support.scenario_mistakes import rafts, services

MISTAKES = rafts.MISTAKES | services.MISTAKES
