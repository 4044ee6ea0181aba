/** Plays a group of seeds side by side, and judges each. README.md describes the phases. */
import { createHash } from 'node:crypto'
import type { EncryptionOptions } from '../../../src/index.ts'
import { pause } from '../workflows/generated/worlds.ts'
import { Application } from './application.ts'
import { Fleet } from './fleet.ts'
import { History } from './history.ts'
import { Operator } from './operator.ts'
import { Player, type Stage } from './player.ts'
import { judgeEffects, judgeMissing, owed, RULES } from './rules.ts'
import type { SetUp } from './set-ups.ts'

export const SEEDS_PER_GROUP = 25

const POLL_MS = 500
/** Polls are counted instead of seconds, so that a busy machine gets more time. */
const IDLE_POLLS_MAX = 150
const FLOOD = { tags: { tenant: 'neighbour' }, calls: 12, length: 100 }
const CROWD = { messages: 500, delaySeconds: 86_400 }

/** Rejects with the broken rules and the history of each seed that has failed. */
export async function checkGroup(setUp: SetUp, group: number): Promise<void> {
  const reports = (await playGroup(setUp, group)).flatMap(({ lines, seed, violations }) => {
    const broken = violations.map(
      ({ rule, text }) => `Seed ${seed} breaks rule ${rule} (${RULES[rule]}): ${text}`,
    )
    return broken.length === 0 ? [] : [...broken, ...lines].join('\n')
  })
  if (reports.length > 0) throw new Error(`Group ${group} has failed.\n${reports.join('\n\n')}`)
}

/** Group 1 has the seeds from 1 on. Odd groups are encrypted, and four of nine have a neighbour. */
async function playGroup(setUp: SetUp, group: number): Promise<History[]> {
  const nowMs = (): number => site.env.clock.monotonic()
  const histories = Array.from(
    { length: SEEDS_PER_GROUP },
    (_, at) => new History((group - 1) * SEEDS_PER_GROUP + at + 1, nowMs),
  )
  const isLost = (id: string): boolean =>
    histories.some(({ unreadable }) => unreadable.has(id)) && !application.isRepaired
  const encryption = group % 2 === 1 ? keysOf(isLost) : undefined
  const options = { group, encryption }
  const site = await setUp(options)
  const application = new Application(site.env, histories)
  const fleet = new Fleet(site, application, histories)
  const operator = new Operator(fleet, application, histories)
  const stage = { ...options, application, env: site.env, fleet, operator }
  try {
    await site.settle(play(stage, histories).finally(() => fleet.stop()))
  } finally {
    await site.close()
  }
  return histories
}

async function play(stage: Stage, histories: readonly History[]): Promise<void> {
  const { env, fleet, group, operator } = stage
  const players = histories.map((history) => new Player(stage, history))
  const isDone = (moment: Parameters<typeof owed>[1]) =>
    histories.every((history) => owed(history, moment).length === 0)
  const effects = () => histories.reduce((sum, one) => sum + one.effects.length, 0)
  /** Gives up when no step has had an effect for a long time. */
  async function waitUntil(holds: () => Promise<boolean>): Promise<void> {
    for (let [idle, seen] = [0, 0]; idle < IDLE_POLLS_MAX && !(await holds()); idle++) {
      await pause(env, POLL_MS)
      if (effects() > seen) [idle, seen] = [0, effects()]
    }
  }

  await fleet.start()
  const hasFlood = [3, 6].includes(group % 9)
  if (hasFlood) await flood(stage, { exceedsQueue: group % 9 === 6 })
  const isCrowded = [5, 8].includes(group % 9)
  if (isCrowded) await crowd(stage, histories)
  await Promise.all(players.map((player) => player.play()))
  await fleet.deployed()
  await waitUntil(async () => isDone('before repair'))
  const late = histories.map((history) => owed(history, 'before repair'))
  if (isCrowded) {
    await waitUntil(() => operator.hasEventBehindShedOne())
    if (!(await operator.hasEventBehindShedOne()))
      histories[0]?.violations.push({ rule: 3, text: 'no event has failed behind a shed start' })
  }

  if (hasFlood || isCrowded)
    await fleet.ask((host) => host.erase({ tags: FLOOD.tags }, { cleanupMs: 1_000 }))
  await operator.repair()
  await waitUntil(
    async () =>
      !(await operator.help()) &&
      isDone('after repair') &&
      (await operator.openEvents()).length === 0,
  )
  // This comes before the last events, which would wake a run that has overslept a signal.
  for (const [at, history] of histories.entries())
    history.violations.push(...judgeMissing(history, late[at] ?? []))

  await Promise.all(players.map((player) => player.closeOrders()))
  const open = async () => [...(await operator.openEvents()), ...(await operator.openRuns())]
  await waitUntil(async () => !(await operator.help()) && (await open()).length === 0)
  for (const { history = histories[0], text } of await open())
    history?.violations.push({ rule: 1, text })
  for (const history of histories) {
    const { violations } = history
    const found = [...judgeEffects(history), ...judgeMissing(history, [])]
    violations.push(...found.filter(({ text }) => !violations.some((one) => one.text === text)))
    // In real time, a failure may never repeat.
    if (violations.length > 0) await operator.noteEvidence(history)
  }
}

/** A neighbour sends many events of one key to a workflow that is full and has no worker. */
async function flood(
  { fleet }: Stage,
  { exceedsQueue }: { readonly exceedsQueue: boolean },
): Promise<void> {
  const on = { event: 'file.added', key: 'key' }
  await fleet.ask(async (host) => {
    if (exceedsQueue) await host.declareQueue('mpreg.events', { maxSize: 1_000 })
    const worker = host.workflow('archive', () => {}, { on, queue: { maxSize: 1 } })
    await worker.ready
    await worker.stop()
  })
  const events = Array(FLOOD.length).fill({ name: on.event, data: { key: 1 }, tags: FLOOD.tags })
  // The rules allow the neighbour's own events to be refused.
  for (let call = 0; call < FLOOD.calls; call++)
    await fleet.ask((host) => host.events.sendMany(events).catch(() => {}))
}

/** Keeps the queue of events half full, so that it sheds the starts of a full workflow. */
async function crowd({ application, fleet }: Stage, histories: readonly History[]): Promise<void> {
  for (const history of histories) history.isCrowded = true
  const options = { delaySeconds: CROWD.delaySeconds, tags: FLOOD.tags }
  await fleet.ask(async (host) => {
    await host.declareQueue('mpreg.events', { maxSize: 2 * CROWD.messages })
    const worker = application.defineOrder(host, 'shipment', { queue: { maxSize: 1 } })
    await worker.ready
    await worker.stop()
    await Promise.all(
      Array.from({ length: CROWD.messages }, () => host.send('mpreg.events', null, options)),
    )
  })
}

function keysOf(isLost: (id: string) => boolean): EncryptionOptions {
  return {
    current: 'shared',
    keyFor: ({ tags }) => tags.tenant,
    keys: (id: string) => (isLost(id) ? undefined : createHash('sha256').update(id).digest()),
  }
}
