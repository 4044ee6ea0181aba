/**
 * Calls a workflow's function once more, to learn what the outcome of one step means to it.
 * The function gets only stored outcomes and signals, no step acts, and nothing is written.
 */
import { encodeJson } from '../../core/wire/browser.ts'
import type { StepRecord } from '../wire/browser.ts'
import { AwaitProbe, type AwaitState } from './await-probe.ts'
import { watchAwaits } from './await-watch.ts'
import type { Ending, Member } from './branches.ts'
import { Execution } from './execution.ts'
import { NextGeneration } from './next-generation.ts'
import { NEVER, type OpenStep, type StepMove } from './open-step.ts'
import type { Dependence, Question } from './unheard-signals.ts'
import { WaitStep } from './wait-step.ts'

/** Calls the function in an execution. */
export type Start = (execution: Execution) => Promise<void>

/** A dry run looks this many steps ahead, because a loop may never end. */
export const ROUNDS_MAX = 50

interface DryInit {
  /** The name of the step that never gets its outcome. */
  readonly withheld?: string
  readonly standIn?: (earlier: unknown) => unknown
}

/** A step that a dry run does not come to, such as an inner one, counts as independent. */
export async function dependenceOf(
  { isInner, isRivalInner, rival, signal: place, step }: Question,
  original: Execution,
  start: Start,
): Promise<Dependence> {
  const [without, control] = [new DryRun(original, { withheld: step }), new DryRun(original)]
  const signal = isRivalInner ? undefined : place
  const goal = isInner ? undefined : step
  try {
    await start(without)
    const behaviour = await without.behaviour(goal)
    if (await without.hasLostNoRace()) return 'dependent'
    await start(control)
    if (behaviour !== (await control.behaviour(goal))) return 'dependent'
    if (without.orderBeside(step) !== control.orderBeside(step)) return 'dependent'
    // The function may still be waiting for the step, together with the rival.
    if (rival === undefined || !without.hasWithheld || !without.give(rival, signal))
      return 'independent'
    const hasGoneOn = behaviour !== (await without.behaviour())
    if (!hasGoneOn && without.openSteps.length === 0) return 'dependent'
    // Another branch may cancel the rival at any time, and the function then goes on at once.
    if (!hasGoneOn && without.isInRace(rival)) return 'independent'
    control.give(rival, signal)
    if (await differLater(without, control)) return 'dependent'
    return hasGoneOn ? 'independent' : 'unknown'
  } finally {
    without.close()
    control.close()
  }
}

/** The function may come back to the withheld step only after the steps that follow the rival. */
async function differLater(one: DryRun, other: DryRun): Promise<boolean> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    if ((await one.behaviour()) !== (await other.behaviour())) return true
    if (one.openSteps.length === 0) break
    for (const dry of [one, other]) dry.endOpenSteps()
  }
  return false
}

export class DryRun extends Execution {
  readonly #original: Execution
  readonly #withheld: string | undefined
  readonly #standIn: DryInit['standIn']
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  readonly #begun: OpenStep[] = []
  /** Has the name of a step once for its beginning, and once for its result. */
  readonly #events: string[] = []
  /** While it is set, each step that begins gets a probe. */
  #followers: Map<string, AwaitProbe> | undefined
  /** The latest stored result for each name of a step without its digits. */
  readonly #earlier = new Map<string, unknown>()
  /** The steps that have been ended without a signal. */
  readonly #assumed = new Set<OpenStep>()

  constructor(original: Execution, { standIn, withheld }: DryInit = {}) {
    const deps = { ...original.deps, adviseOnce() {}, report() {} }
    super(deps, original.store.detachedCopy(), { is: 'first' })
    this.#original = original
    this.#withheld = withheld
    this.#standIn = standIn
  }

  override get isReplaying(): boolean {
    return true
  }

  get hasWithheld(): boolean {
    return this.#probe !== undefined
  }

  get openSteps(): OpenStep[] {
    return this.#begun.filter(({ latest }) => (latest?.record.state ?? 'waiting') === 'waiting')
  }

  /**
   * Lets the function go as far as it can. Describes which steps it has begun, and how it ends.
   * @param goal A step that the function is known to come to, even if it awaits I/O on the way.
   */
  async behaviour(goal?: string): Promise<string> {
    const mustGoOn = () => goal !== undefined && !this.find(goal)
    const ending = await this.replayOutcomes(mustGoOn)
    return JSON.stringify([this.#begun.map(({ name }) => name), ending && textOf(ending)])
  }

  /** Whether the function has not awaited the withheld step yet, or certainly still awaits it. */
  async hasLostNoRace(): Promise<boolean> {
    const probe = this.#probe
    return probe !== undefined && (!this.#wasAwaited || (await probe.state()) === 'awaited')
  }

  /**
   * Lists the beginnings and the outcomes of the other steps in their order. A step that wins a
   * race changes that order, even if the same steps follow.
   */
  orderBeside(step: string): string {
    return JSON.stringify(this.#events.filter((name) => name !== step))
  }

  /** Lets the function go on, and returns who awaits each step that it begins meanwhile. */
  async follow(): Promise<Map<string, AwaitState>> {
    const followers = new Map<string, AwaitProbe>()
    this.#followers = followers
    await this.replayOutcomes(() => false)
    this.#followers = undefined
    const states = new Map<string, AwaitState>()
    for (const [name, probe] of followers) states.set(name, await probe.state())
    for (const probe of followers.values()) probe.end()
    return states
  }

  /**
   * Whether the latest outcome begins or cancels steps, although the function itself does not go
   * on.
   */
  async revivesLoser(): Promise<boolean> {
    const uncancelled = this.#begun.filter(({ cancellation }) => cancellation === undefined)
    const states = [...(await this.follow()).values()]
    if (this.root.hasEnded || states.includes('awaited')) return false
    return states.length > 0 || uncancelled.some(({ cancellation }) => cancellation)
  }

  /** Returns the open steps without the lost waits. */
  async stepsThatMayEnd(): Promise<OpenStep[]> {
    const { openSteps } = this
    for (const step of openSteps) if (step instanceof WaitStep && !step.isLost) await step.probe()
    return openSteps.filter((step) => !(step instanceof WaitStep && step.isLost))
  }

  find(step: string): OpenStep | undefined {
    return this.#begun.find(({ name }) => name === step)
  }

  isInRace(step: string): boolean {
    return this.#begun.some(({ branch, name }) => name === step && branch.isInRace)
  }

  /**
   * Ends a wait with a signal, or any step without one. Returns false if the function
   * has not come to that step.
   */
  give(wait: string, signal: number | undefined): boolean {
    const step = this.find(wait)
    if (step !== undefined) this.#complete(step, signal)
    return step !== undefined
  }

  /** The function gets undefined for each of them. */
  endOpenSteps(): void {
    for (const step of this.openSteps) this.#complete(step)
  }

  override resultOf(step: OpenStep, record: StepRecord): unknown {
    this.#events.push(step.name)
    const stem = step.name.replace(/\d+/g, '')
    if (this.#assumed.has(step))
      return step.kind === 'sleep' ? undefined : this.#standIn?.(this.#earlier.get(stem))
    const result = super.resultOf(step, record)
    this.#earlier.set(stem, result)
    return result
  }

  override begin(step: OpenStep): Promise<unknown> {
    this.#begun.push(step)
    this.#events.push(step.name)
    if (this.#followers !== undefined) {
      const probe = new AwaitProbe(super.begin(step))
      this.#followers.set(step.name, probe)
      return probe.promise
    }
    if (step.name !== this.#withheld) return super.begin(step)
    // This ends the wait for a function that has awaited I/O on its way here.
    this.reconsider(step)
    return this.#withhold(step)
  }

  override patched(change: string): boolean {
    return this.#original.givenAnswer(change) ?? false
  }

  close(): void {
    this.halt('the dry run is over')
    this.root.isClosed = true
    this.rejections.cutOff()
  }

  protected override moveOf(): StepMove {
    return { to: 'pause', until: NEVER }
  }

  #complete(step: OpenStep, signal?: number): void {
    const { after, kind, name } = step
    if (signal === undefined) this.#assumed.add(step)
    this.store.append({ name, kind, after, state: 'completed', started_at: 0, signal })
    this.review(step)
  }

  /** A branch that is cancelled before it has gone on needs the step, so its group stays open. */
  #withhold({ branch, latest }: OpenStep): Promise<unknown> {
    const after = latest?.record.after ?? 0
    const member: Member = {
      inside: undefined,
      cancel: ({ isEnd }) => {
        const hasGoneOn = this.#begun.some((one) => one.branch === branch && one.after > after)
        if (isEnd || hasGoneOn) branch.members.delete(member)
      },
    }
    branch.members.add(member)
    this.#probe = new AwaitProbe(new Promise(() => {}))
    return watchAwaits(this.#probe.promise, () => {
      this.#wasAwaited = true
    })
  }
}

function textOf(ending: Ending): string {
  if ('error' in ending) return 'throws'
  const { result } = ending
  try {
    return encodeJson([result instanceof NextGeneration ? result.input : result])
  } catch {
    return 'returns'
  }
}
