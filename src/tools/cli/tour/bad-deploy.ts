/**
 * The last chapter of `npm start`. It runs while the user tries the fabric: customers check out, a
 * slow version of a function is deployed, and the fabric names it without having a rule for it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../client-node.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import { MonitorClient } from '../monitoring/client.ts'
import { listAt, textAt } from '../output/json-value.ts'
import { printable } from '../output/lines.ts'
import { colors } from '../output/table.ts'

const CHECKOUT_EVERY_MS = 100
/** The detectors need a few intervals of ten seconds to learn what is usual. */
const LEARNING_SECONDS = 60
const LOOK_AGAIN_MS = 1_000
const ANSWER_MS = 5_000

export interface BadDeployPlace {
  readonly url: string
  readonly monitoringUrl: string
}

/** Keeps the customers coming until the signal ends the tour, and then rejects with its reason. */
export async function showBadDeploy(
  { monitoringUrl, url }: BadDeployPlace,
  signal: AbortSignal,
): Promise<never> {
  say(`\n${colors.bold('Meanwhile: deploy a bad version, and let the fabric find it')}
  Ten customers a second call checkout, which calls price.quote. Version 1.1.0 comes in ${LEARNING_SECONDS} s.
  Watch it: ${monitoringUrl}/ui/functions/price.quote?by=version`)
  const program = { program: 'storefront', pid: process.pid, host: 'localhost' }
  await using client = await connect({ url, program })
  const customers = setInterval(
    () => void client.call('checkout', 'fig').catch(() => {}),
    CHECKOUT_EVERY_MS,
  )
  try {
    await sleep(LEARNING_SECONDS * 1000, undefined, { signal })
    await client.call('shop.deploy', '1.1.0')
    say('  price.quote 1.1.0 is deployed. Nobody has told the fabric how fast it should be.')
    const deployed = performance.now()
    const monitor = new MonitorClient({ url: monitoringUrl, timeoutMs: ANSWER_MS })
    const problem = await slowQuotes(monitor, signal)
    say(`  Found after ${Math.round((performance.now() - deployed) / 1000)} s: ${colors.yellow(textAt(problem, 'summary') ?? '')}
  ${monitoringUrl}/ui/problems/${printable(textAt(problem, 'id') ?? '')}

  bin/mpreg work show price.quote --by version
  bin/mpreg what happened 1m ago
  bin/mpreg client call shop.deploy 1.0.0   # rolls it back`)
    for (;;) await sleep(LOOK_AGAIN_MS, undefined, { signal })
  } finally {
    clearInterval(customers)
  }
}

/** Waits until the node lists a problem about the deployed function, and returns it. */
async function slowQuotes(monitor: MonitorClient, signal: AbortSignal): Promise<unknown> {
  for (;;) {
    const problems = listAt(await bodyIfAny(monitor, '/mgmt/v1/problems', signal), 'problems')
    const found = problems.find((one) => textAt(one, 'subject') === 'price.quote')
    if (found !== undefined) return found
    await sleep(LOOK_AGAIN_MS, undefined, { signal })
  }
}

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}
