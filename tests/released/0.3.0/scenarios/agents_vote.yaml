# yaml-language-server: $schema=scenario.schema.json
name: agents_vote
description: >
  How often, and how fast, do seven agents reach a majority over a network that loses 5 % of the
  messages? They vote every ten seconds. After half a second, the question is sent again to agents
  that have not voted: what does that change? Try --set agents.network.loss=0.3.
seed: 17
horizon: 1800

agents:
  members: [ada, bela, chen, dora, emil, fatma, goran]
  capabilities: [vote]
  think_time: {kind: lognormal, median: 0.2, sigma: 0.8}
  health_interval: 60
  network:
    latency: {kind: exponential, mean: 0.05}
    loss: 0.05
  sessions:
    protocol:
      kind: majority_vote
      question: roll out the new version?
      choices: ["yes", "no"]
      weights: [2, 1]
      resend_interval: 0.5
    interval: 10
    timeout: 3

alerts:
  - kind: pattern
    name: votes_fail
    event: mabeam.coordination.failed
    count: 3
    window: 120
    quiet_period: 120
    severity: warning
    description: Three votes failed within two minutes.
