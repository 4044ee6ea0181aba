/**
 * A network model for the experiments of the Lifeguard paper (arXiv:1707.00788 §V). It is a full
 * mesh of members on one timeline, some of which stall repeatedly. A stalled member runs nothing:
 * its due timers and arriving messages wait. When it resumes, timers run first and messages second,
 * as in an event loop. Stalling members model a shortage of CPU, so each message takes them some
 * time to handle, and they may stall again before they have caught up.
 *
 * The model is synchronous, because an experiment takes tens of millions of steps.
 */

import { Membership } from '../../../src/cluster/fabric/membership/membership.ts'
import type { MembershipOptions } from '../../../src/cluster/fabric/membership/membership-api.ts'
import {
  type Cancel,
  createSeededRandom,
  type Env,
  heapPop,
  heapPush,
  type Random,
  silentLog,
} from '../../../src/core/base/index.ts'
import type { SwimMessage } from '../../../src/core/wire/index.ts'

export interface ModelOptions {
  readonly nodes: number
  readonly seed: number | string
  /**
   * The number of links from each member to random other members, in addition to a ring through all
   * of them. By default, the network is a full mesh.
   */
  readonly chords?: number
  readonly membership: MembershipOptions
}

/**
 * The first `count` members all stall for `stallMs`, run for `runMs`, and then repeat this cycle
 * together.
 */
export interface Stalls {
  readonly count: number
  readonly stallMs: number
  readonly runMs: number
  readonly forMs: number
}

export interface StallOutcome {
  /** How often any member declared a member failed that had never stalled. */
  readonly falsePositives: number
  /** The false positives that were declared by members that had never stalled themselves. */
  readonly falsePositivesAtHealthy: number
  readonly messages: number
}

export interface CrashOutcome {
  /**
   * For each crashed member, the time until the first other member declared it failed (`firstMs`),
   * and until all of them had (`allMs`).
   */
  readonly firstMs: readonly number[]
  readonly allMs: readonly number[]
}

const WARM_UP_MS = 15_000
/** The time that a member short of CPU needs to handle one message. */
const MESSAGE_MS = 1
const LATENCY_MS_MIN = 0.5
const LATENCY_MS_SPREAD = 1.5

export function runStalls(options: ModelOptions, stalls: Stalls): StallOutcome {
  const model = createModel(options)
  const healthyFrom = stalls.count
  let falsePositives = 0
  let falsePositivesAtHealthy = 0
  model.members.forEach((member, observer) => {
    member.membership.observe(({ state, event }) => {
      if (state !== 'failed' || model.indexOf(event.node_id) < healthyFrom) return
      falsePositives++
      if (observer >= healthyFrom) falsePositivesAtHealthy++
    })
  })
  model.run(WARM_UP_MS)
  const sentBefore = model.messages
  for (let at = 0; at < stalls.forMs; at += stalls.stallMs + stalls.runMs) {
    for (let i = 0; i < stalls.count; i++)
      model.stall(i, WARM_UP_MS + at, Math.min(stalls.stallMs, stalls.forMs - at))
  }
  // Keep running, so that probes and suspicions that began during the stalls can finish.
  model.run(WARM_UP_MS + stalls.forMs + 30_000)
  return { falsePositives, falsePositivesAtHealthy, messages: model.messages - sentBefore }
}

export function runCrashes(options: ModelOptions, count: number, limitMs = 180_000): CrashOutcome {
  const model = createModel(options)
  const first: number[] = new Array(count).fill(Number.NaN)
  const last: number[] = new Array(count).fill(Number.NaN)
  const waiting: Set<number>[] = Array.from(
    { length: count },
    () => new Set(model.members.keys().filter((i) => i >= count)),
  )
  model.members.forEach((member, observer) => {
    member.membership.observe(({ state, event }) => {
      const subject = model.indexOf(event.node_id)
      if (state !== 'failed' || subject >= count || observer < count) return
      const open = waiting[subject] as Set<number>
      if (Number.isNaN(first[subject])) first[subject] = model.nowMs - WARM_UP_MS
      if (open.delete(observer) && open.size === 0) last[subject] = model.nowMs - WARM_UP_MS
    })
  })
  model.run(WARM_UP_MS)
  for (let i = 0; i < count; i++) model.stall(i, WARM_UP_MS, Number.POSITIVE_INFINITY)
  model.run(WARM_UP_MS + limitMs, () => waiting.every((open) => open.size === 0))
  return { firstMs: first, allMs: last }
}

/**
 * Crashes one member of a partial mesh. `known` is the fraction of member pairs that knew each
 * other before the crash. `detectedMs` is the time until every member that knew the crashed one has
 * declared it failed, or NaN if that never happens.
 */
export function runPartial(options: ModelOptions): {
  readonly known: number
  readonly detectedMs: number
  readonly falsePositives: number
} {
  const model = createModel(options)
  model.run(WARM_UP_MS)
  let falsePositives = 0
  let pairs = 0
  const waiting = new Set<number>()
  const crashed = (model.members[0] as ModelMember).id
  model.members.forEach((member, observer) => {
    pairs += member.membership.members().length - 1
    if (observer > 0 && member.membership.stateOf(crashed) !== undefined) waiting.add(observer)
    member.membership.observe(({ state, event }) => {
      if (state !== 'failed') return
      if (event.node_id === crashed) waiting.delete(observer)
      else falsePositives++
    })
  })
  model.stall(0, WARM_UP_MS, Number.POSITIVE_INFINITY)
  model.run(WARM_UP_MS + 120_000, () => waiting.size === 0)
  const { length } = model.members
  return {
    known: pairs / (length * (length - 1)),
    detectedMs: waiting.size === 0 ? model.nowMs - WARM_UP_MS : Number.NaN,
    falsePositives,
  }
}

interface Step {
  readonly atMs: number
  readonly order: number
  /** The callback, or undefined if the step was cancelled. */
  run: (() => void) | undefined
  readonly member: ModelMember
  readonly isMessage: boolean
}

interface ModelMember {
  readonly id: string
  readonly membership: Membership
  waitingTimers: Step[]
  /** The messages that have arrived. Those from index `handled` onwards are not yet handled. */
  inbox: Step[]
  handled: number
  stalled: boolean
  /** Whether the member handles only one message every {@link MESSAGE_MS}. */
  slow: boolean
  handling: boolean
}

function createModel({ nodes, seed, chords, membership: options }: ModelOptions) {
  let nowMs = 0
  let order = 0
  let messages = 0
  const heap: Step[] = []
  const latency = createSeededRandom(`${seed}/latency`, () => nowMs)
  const ids = Array.from({ length: nodes }, (_, i) => `ws://n${i}:1`)
  const indexes = new Map(ids.map((id, i) => [id, i]))
  const clock = { wall: () => 1_700_000_000 + nowMs / 1000, monotonic: () => nowMs }
  const members: ModelMember[] = []
  const neighbours = chords === undefined ? fullMesh(ids) : partialMesh(ids, chords, latency)

  function schedule(
    member: ModelMember,
    afterMs: number,
    isMessage: boolean,
    run: () => void,
  ): Step {
    const step = { atMs: nowMs + Math.max(0, afterMs), order: order++, run, member, isMessage }
    heapPush(heap, step, before)
    return step
  }

  function createMember(id: string): ModelMember {
    const others = neighbours.get(id) as readonly string[]
    function after(ms: number, fn: () => void): Cancel {
      const step = schedule(member, ms, false, fn)
      return () => {
        step.run = undefined
      }
    }
    const env: Env = {
      clock,
      log: silentLog,
      random: createSeededRandom(`${seed}/${id}`, () => nowMs),
      timers: {
        after,
        every(ms, fn) {
          let cancel: Cancel = () => {}
          function arm(): void {
            cancel = after(ms, () => {
              arm()
              fn()
            })
          }
          arm()
          return () => cancel()
        },
      },
    }
    const send = (target: string, message: SwimMessage): boolean => {
      const receiver = members[indexes.get(target) as number] as ModelMember
      messages++
      schedule(receiver, LATENCY_MS_MIN + latency.next() * LATENCY_MS_SPREAD, true, () =>
        receiver.membership.receive(id, message),
      )
      return true
    }
    const member: ModelMember = {
      id,
      membership: new Membership(
        { env, nodeId: id, instanceId: id, links: { send, targets: () => others } },
        options,
      ),
      waitingTimers: [],
      inbox: [],
      handled: 0,
      stalled: false,
      slow: false,
      handling: false,
    }
    return member
  }

  function goOn(member: ModelMember): void {
    member.stalled = false
    const due = member.waitingTimers
    member.waitingTimers = []
    for (const step of due) step.run?.()
    handleNext(member)
  }

  function handleNext(member: ModelMember): void {
    if (member.handling || member.stalled) return
    const next = member.inbox[member.handled]
    if (next === undefined) {
      member.inbox = []
      member.handled = 0
      return
    }
    member.handled++
    member.handling = true
    worldSoon(MESSAGE_MS, () => {
      member.handling = false
      // If the member stalled while handling this message, it handles the message first when it
      // resumes.
      if (member.stalled) member.handled--
      else {
        next.run?.()
        handleNext(member)
      }
    })
  }

  const worldSoon = (afterMs: number, run: () => void) =>
    heapPush(
      heap,
      { atMs: nowMs + afterMs, order: order++, run, member: world, isMessage: false },
      before,
    )

  for (const id of ids) members.push(createMember(id))
  for (const member of members) {
    member.membership.start()
    for (const other of neighbours.get(member.id) as readonly string[])
      member.membership.onConnected(other, 'instance')
  }

  return {
    members,
    indexOf: (id: string): number => indexes.get(id) as number,
    get nowMs() {
      return nowMs
    },
    get messages() {
      return messages
    },
    stall(index: number, fromMs: number, forMs: number): void {
      const member = members[index] as ModelMember
      const at = (ms: number, run: () => void) =>
        heapPush(heap, { atMs: ms, order: order++, run, member: world, isMessage: false }, before)
      at(fromMs, () => {
        member.stalled = true
        member.slow = true
      })
      if (Number.isFinite(forMs)) at(fromMs + forMs, () => goOn(member))
    },
    run(untilMs: number, done: () => boolean = () => false): void {
      for (let steps = 0; ; steps++) {
        const step = heap[0]
        if (step === undefined || step.atMs > untilMs || (steps % 256 === 0 && done())) break
        heapPop(heap, before)
        nowMs = step.atMs
        if (step.run === undefined) continue
        const { member } = step
        if (step.isMessage && member.slow) {
          member.inbox.push(step)
          handleNext(member)
        } else if (member.stalled) member.waitingTimers.push(step)
        else step.run()
      }
      nowMs = Math.max(nowMs, Math.min(untilMs, heap[0]?.atMs ?? untilMs))
    },
  }
}

function fullMesh(ids: readonly string[]): ReadonlyMap<string, readonly string[]> {
  return new Map(ids.map((id) => [id, ids.filter((other) => other !== id)]))
}

function partialMesh(
  ids: readonly string[],
  chords: number,
  random: Random,
): ReadonlyMap<string, readonly string[]> {
  const links = new Map(ids.map((id) => [id, new Set<string>()]))
  const link = (a: string, b: string): void => {
    if (a === b) return
    links.get(a)?.add(b)
    links.get(b)?.add(a)
  }
  ids.forEach((id, i) => {
    link(id, ids[(i + 1) % ids.length] as string)
    for (const other of random.sample(ids, chords)) link(id, other)
  })
  return new Map(Array.from(links, ([id, others]) => [id, [...others]]))
}

/** A pseudo-member that never stalls. It owns the steps that stall and resume the real members. */
const world = { stalled: false } as ModelMember

const before = (a: Step, b: Step): boolean =>
  a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)

/**
 * Returns the value below which the fraction `part` of the values lies (nearest rank). NaN, which
 * means "never", counts as the largest value.
 */
export function quantile(values: readonly number[], part: number): number {
  const sorted = values
    .map((value) => (Number.isNaN(value) ? Number.POSITIVE_INFINITY : value))
    .sort((a, b) => a - b)
  return sorted[Math.max(0, Math.ceil(part * sorted.length) - 1)] ?? Number.NaN
}
