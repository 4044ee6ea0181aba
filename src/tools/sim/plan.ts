/**
 * The explorer's plan, which lists faults and their times. A plan is generated from a seed and
 * stored as text, so that a failing plan can be minimised, saved and replayed.
 *
 *     1250 crash n3 silent
 *     1900 call n0 shared
 */
import type { Random } from '../../core/base/index.ts'
import { CommandError } from './commands.ts'

export interface Action {
  /** The time of the action, in virtual milliseconds since the nodes were started. */
  readonly atMs: number
  readonly words: readonly string[]
}

export interface PlanOptions {
  readonly nodes: number
  /** The period over which the actions are spread. */
  readonly durationMs: number
  /** The mean time between two actions. */
  readonly pauseMs: number
  /** The number of clusters that the nodes form. Defaults to 1. */
  readonly clusters?: number | undefined
}

/**
 * The largest change to a clock, in seconds. Nodes in the same cluster tolerate any clock
 * difference. Between clusters, at most one minute is allowed (docs/advanced/federation.md), and
 * even several changes together must stay below that.
 */
const SKEW_SECONDS_MAX = { cluster: 600, federation: 10 } as const

const TOPICS = ['t.a', 't.b', 't.c'] as const
const PATTERNS = ['t.a', 't.*', 't.#', '#'] as const
/**
 * The functions that nodes register and unregister during a run, in addition to those that they
 * start with.
 */
const EXTRA_FUNCTIONS = ['extra.0', 'extra.1', 'extra.2', 'extra.3'] as const

/** The relative probability of each kind of action. */
const WEIGHTS = {
  call: 30,
  publish: 12,
  subscribe: 6,
  register: 8,
  unregister: 5,
  crash: 4,
  stop: 4,
  start: 9,
  partition: 2,
  cut: 2,
  heal: 4,
  flap: 3,
  stall: 3,
  skew: 2,
  drift: 1,
} as const
type Kind = keyof typeof WEIGHTS

const TOTAL = Object.values(WEIGHTS).reduce((sum, weight) => sum + weight, 0)

/**
 * Generates a random plan. It keeps at least half of the nodes running, so that there is always
 * something left to check.
 */
export function drawPlan(
  random: Random,
  { clusters = 1, durationMs, nodes, pauseMs }: PlanOptions,
): Action[] {
  const skewMax = SKEW_SECONDS_MAX[clusters > 1 ? 'federation' : 'cluster']
  const plan: Action[] = []
  const down = new Set<number>()
  const offered = new Set<string>()
  const node = () => `n${random.int(nodes)}`

  function end(kind: 'crash' | 'stop'): string[] | undefined {
    const victim = random.int(nodes)
    if (down.has(victim) || (down.size + 1) * 2 > nodes) return undefined
    down.add(victim)
    if (kind === 'stop') return ['stop', `n${victim}`]
    return random.next() < 0.5 ? ['crash', `n${victim}`] : ['crash', `n${victim}`, 'silent']
  }

  function words(kind: Kind): string[] | undefined {
    switch (kind) {
      case 'call': {
        const target = random.pick([
          'shared',
          `own.${node()}`,
          random.pick(EXTRA_FUNCTIONS) as string,
          'nowhere',
        ])
        return ['call', node(), target as string]
      }
      case 'publish':
        return ['publish', node(), random.pick(TOPICS) as string]
      case 'subscribe':
        return ['subscribe', node(), random.pick(PATTERNS) as string]
      case 'register': {
        const offer = `${node()} ${random.pick(EXTRA_FUNCTIONS)}`
        offered.add(offer)
        return ['register', ...offer.split(' ')]
      }
      case 'unregister': {
        const offer = random.pick([...offered])
        if (offer === undefined) return undefined
        offered.delete(offer)
        return ['unregister', ...offer.split(' ')]
      }
      case 'crash':
      case 'stop':
        return end(kind)
      case 'start': {
        const back = random.pick([...down])
        if (back === undefined) return undefined
        down.delete(back)
        return ['start', `n${back}`]
      }
      case 'partition': {
        const some = random.sample(
          Array.from({ length: nodes }, (_, i) => i),
          1 + random.int(Math.max(1, nodes - 1)),
        )
        return ['partition', ...some.sort((a, b) => a - b).map((i) => `n${i}`)]
      }
      case 'cut':
      case 'flap': {
        const [a, b] = random.sample(
          Array.from({ length: nodes }, (_, i) => i),
          2,
        )
        return b === undefined ? undefined : [kind, `n${a}`, `n${b}`]
      }
      case 'heal':
        return ['heal']
      case 'stall':
        return ['stall', node(), `${Math.round(10 ** (2 + 2.2 * random.next()))}ms`]
      case 'skew':
        return ['skew', node(), String(Math.round((random.next() - 0.5) * 2 * skewMax))]
      case 'drift':
        return ['drift', node(), String(random.int(401) - 200)]
    }
  }

  for (
    let atMs = pauseMs;
    atMs < durationMs;
    atMs += Math.max(1, Math.round(-pauseMs * Math.log(1 - random.next())))
  ) {
    const action = words(drawKind(random))
    if (action !== undefined) plan.push({ atMs, words: action })
  }
  return plan
}

function drawKind(random: Random): Kind {
  let left = random.next() * TOTAL
  for (const [kind, weight] of Object.entries(WEIGHTS)) {
    left -= weight
    if (left < 0) return kind as Kind
  }
  return 'call'
}

export function printPlan(plan: readonly Action[]): string {
  return plan.map(({ atMs, words }) => `${atMs} ${words.join(' ')}\n`).join('')
}

/**
 * Parses the text of a plan.
 *
 * @throws {CommandError} If a line is invalid. The message names the line.
 */
export function parsePlan(text: string): Action[] {
  return text.split('\n').flatMap((line, index) => {
    const [at, ...words] = line.trim().split(/\s+/)
    // Only a leading `#` starts a comment. Elsewhere in the line it is part of a topic pattern.
    if (at === undefined || at === '' || at.startsWith('#')) return []
    if (!/^\d+$/.test(at) || words.length === 0)
      throw new CommandError(`line ${index + 1}: expected '<ms> <action>', got '${line}'`)
    return [{ atMs: Number(at), words }]
  })
}
