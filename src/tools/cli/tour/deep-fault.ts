/**
 * The last chapter of `npm start`. It runs while the user tries the fabric: customers check out
 * through five services, the deepest one becomes slow, and `mpreg doctor` names it.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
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
const MPREG = fileURLToPath(new URL('../../../../bin/mpreg', import.meta.url))
/** Without `--since`, the doctor would also list the faults of the earlier chapters. */
const DOCTOR = ['doctor', '--since', '30']

export interface TourEntry {
  readonly url: string
  readonly monitoringUrl: string
  readonly token: string
}

/** Keeps the customers coming until the signal ends the tour, and then rejects with its reason. */
export async function showDeepFault(entry: TourEntry, signal: AbortSignal): Promise<never> {
  const { monitoringUrl, url } = entry
  say(`\n${colors.bold('Meanwhile: break one of five services, and ask the doctor which one')}
  Ten customers a second call checkout, which needs all five. A slow version comes in ${LEARNING_SECONDS} s.
  Watch the map: ${monitoringUrl}/ui/call-map`)
  const program = { program: 'customers', pid: process.pid, host: 'localhost' }
  await using client = await connect({ url, program })
  const customers = setInterval(
    () => void client.call('checkout', 'fig').catch(() => {}),
    CHECKOUT_EVERY_MS,
  )
  try {
    await sleep(LEARNING_SECONDS * 1000, undefined, { signal })
    await client.call('shipping.deploy', '1.1.0')
    say('  It is deployed. No rule or threshold says how fast any of these services should be.')
    const deployed = performance.now()
    const problem = await slowCheckouts(monitoringUrl, signal)
    say(`  Found after ${Math.round((performance.now() - deployed) / 1000)} s:

$ bin/mpreg ${DOCTOR.join(' ')}`)
    await runDoctor(entry, signal)
    say(`
  ${monitoringUrl}/ui/problems/${printable(textAt(problem, 'id') ?? '')}
  bin/mpreg work graph
  bin/mpreg client call shipping.deploy 1.0.0   # rolls it back`)
    for (;;) await sleep(LOOK_AGAIN_MS, undefined, { signal })
  } finally {
    clearInterval(customers)
  }
}

/**
 * Waits until the node has joined the findings of all three clusters into one problem, whose path
 * leads from the checkout to the deployed function.
 */
async function slowCheckouts(url: string, signal: AbortSignal): Promise<unknown> {
  const monitor = new MonitorClient({ url, timeoutMs: ANSWER_MS })
  for (;;) {
    const problems = listAt(await bodyIfAny(monitor, '/mgmt/v1/problems', signal), 'problems')
    const found = problems.find(
      (problem) =>
        textAt(problem, 'subject') === 'delivery.estimate' &&
        textAt(listAt(problem, 'path')[0], 'name') === 'checkout',
    )
    if (found !== undefined) return found
    await sleep(LOOK_AGAIN_MS, undefined, { signal })
  }
}

/** Runs the real command, so that the user sees what they would get in their own terminal. */
async function runDoctor({ monitoringUrl, token }: TourEntry, signal: AbortSignal): Promise<void> {
  const doctor = spawn(process.execPath, [MPREG, ...DOCTOR], {
    env: { ...process.env, MPREG_MONITORING_URL: monitoringUrl, MPREG_MONITORING_TOKEN: token },
    stdio: ['ignore', 'inherit', 'inherit'],
    signal,
  })
  await once(doctor, 'exit')
}

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}
