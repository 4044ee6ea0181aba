/**
 * Calls a workflow's function once more, to learn whether it depends on the outcome of one step.
 * The function gets only stored outcomes and signals, no step acts, and nothing is written.
 */
import { encodeJson } from '../../core/wire/browser.ts'
import type { StepRecord } from '../wire/browser.ts'
import { AwaitProbe } from './await-probe.ts'
import { watchAwaits } from './await-watch.ts'
import type { Ending, Member } from './branches.ts'
import { Execution } from './execution.ts'
import { NextGeneration } from './next-generation.ts'
import { NEVER, type OpenStep, type StepMove } from './open-step.ts'
import type { Dependence, Question } from './unheard-signals.ts'

/** Calls the function in an execution. */
type Start = (execution: Execution) => Promise<void>

/** A dry run looks this many steps ahead, because a loop may never end. */
const ROUNDS_MAX = 50

/** A step that a dry run does not come to, such as an inner one, counts as independent. */
export async function dependenceOf(
  { isInner, isRivalInner, rival, signal: place, step }: Question,
  original: Execution,
  start: Start,
): Promise<Dependence> {
  const [without, control] = [new DryRun(original, step), new DryRun(original)]
  const signal = isRivalInner ? undefined : place
  const goal = isInner ? undefined : step
  try {
    await start(without)
    const behaviour = await without.behaviour(goal)
    if (await without.hasLostNoRace()) return 'dependent'
    await start(control)
    if (behaviour !== (await control.behaviour(goal))) return 'dependent'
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

class DryRun extends Execution {
  readonly #original: Execution
  /** The name of the step that never gets its outcome. */
  readonly #withheld: string | undefined
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  readonly #begun: OpenStep[] = []
  /** The steps that have been ended without a signal. */
  readonly #assumed = new Set<OpenStep>()

  constructor(original: Execution, withheld?: string) {
    const deps = { ...original.deps, adviseOnce() {}, report() {} }
    super(deps, original.store.detachedCopy(), { is: 'first' })
    this.#original = original
    this.#withheld = withheld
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
    const mustGoOn = () => goal !== undefined && !this.#begun.some(({ name }) => name === goal)
    const ending = await this.replayOutcomes(mustGoOn)
    return JSON.stringify([this.#begun.map(({ name }) => name), ending && textOf(ending)])
  }

  /** Whether the function has not awaited the withheld step yet, or certainly still awaits it. */
  async hasLostNoRace(): Promise<boolean> {
    const probe = this.#probe
    return probe !== undefined && (!this.#wasAwaited || (await probe.state()) === 'awaited')
  }

  isInRace(step: string): boolean {
    return this.#begun.some(({ branch, name }) => name === step && branch.isInRace)
  }

  /**
   * Ends a wait with a signal, or the step around a wait without one. Returns false if the function
   * has not come to that step.
   */
  give(wait: string, signal: number | undefined): boolean {
    const step = this.#begun.find(({ name }) => name === wait)
    if (step !== undefined) this.#complete(step, signal)
    return step !== undefined
  }

  /** The function gets undefined for each of them. */
  endOpenSteps(): void {
    for (const step of this.openSteps) this.#complete(step)
  }

  override resultOf(step: OpenStep, record: StepRecord): unknown {
    return this.#assumed.has(step) ? undefined : super.resultOf(step, record)
  }

  override begin(step: OpenStep): Promise<unknown> {
    this.#begun.push(step)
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
