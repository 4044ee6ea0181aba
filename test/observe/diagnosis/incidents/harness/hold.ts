/** Keeps an incident running, so that an operator can investigate it with the command line. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Period } from './samples.ts'
import type { Incident } from './scenario.ts'
import { Stage } from './stage.ts'
import { LATELY_MS, POLL_MS, WARM_UP_SECONDS, WATCH_SECONDS, warmUp } from './trial.ts'

interface HoldOptions {
  /** The time for which the incident goes on after the operator has got access. */
  readonly holdSeconds: number
  readonly warmUpSeconds?: number | undefined
  /** Replaces the time within which the users must see the fault. */
  readonly watchSeconds?: number | undefined
  readonly print: (line: string) => void
}

/**
 * Prints what the users saw and the operator's variables, but nothing that the fabric has
 * concluded.
 * @throws if the users do not see the fault, or if the script fails
 */
export async function holdIncident(incident: Incident, options: HoldOptions): Promise<void> {
  const { holdSeconds, print, warmUpSeconds = WARM_UP_SECONDS } = options
  const watchSeconds = options.watchSeconds ?? incident.watchSeconds ?? WATCH_SECONDS
  const stage = new Stage(incident, { admitsOperators: true })
  try {
    await stage.open()
    const { before } = await warmUp(stage, warmUpSeconds)
    print(`# The fault begins at ${new Date().toISOString()}.`)
    print(`# users: ${await provoke(stage, incident, before, watchSeconds)}`)
    for (const [name, value] of Object.entries(await stage.operatorEnvironment()))
      print(`export ${name}=${value}`)
    const endMs = Date.now() + holdSeconds * 1000
    print(`# The incident is held until ${new Date(endMs).toISOString()}.`)
    while (Date.now() < endMs) {
      await sleep(POLL_MS)
      stage.throwIfFailed()
    }
  } finally {
    await stage.close()
  }
}

/** Injects the fault, and returns what the users have seen of it. */
async function provoke(
  stage: Stage,
  incident: Incident,
  before: Period,
  watchSeconds: number,
): Promise<string> {
  const startMs = performance.now()
  stage.beginFault()
  const injection = incident.inject?.(stage)
  stage.inBackground(injection)
  await sleep(LATELY_MS)
  for (;;) {
    stage.throwIfFailed()
    const nowMs = performance.now()
    const after = stage.samples.since(startMs)
    const lately = stage.samples.since(nowMs - LATELY_MS)
    const { happened, seen } = incident.provoked({ before, after, lately })
    if (happened) {
      // A deploy replaces the node whose URL the operator gets, so it must have ended.
      await injection
      return seen
    }
    if (nowMs - startMs >= watchSeconds * 1000)
      throw new Error(`the users did not see the fault within ${watchSeconds} s: ${seen}`)
    await sleep(POLL_MS)
  }
}
